# Runs kcat without TLS, and lets tshark look for malformed messages among those that it and the nodes send.
set -eu
sed 's/SASL_SSL/SASL_PLAINTEXT/' "$1" > plain.properties
ports=$(sed -n 's/bootstrap.servers=//p' "$1" | tr ',' '\n' | cut -d: -f2)
filter=$(printf 'tcp port %s or ' $ports)
tshark -q -i lo -f "${filter% or }" -w capture.pcapng 2> tshark.log &
until grep -q Capturing tshark.log; do sleep 0.2; done
sleep 1
sh "$(dirname "$0")/kcat.sh" plain.properties "$2" "$3" "$4"
sleep 1
kill $!
wait $! || true
decode () { tshark -r capture.pcapng $(printf -- '-d tcp.port==%s,kafka ' $ports) -Y "$1" 2> /dev/null; }
test "$(decode kafka | wc -l)" -gt 10
# tshark 4.0 calls even librdkafka's own requests of these kinds malformed: JoinGroup, SyncGroup, SaslAuthenticate
malformed=$(decode '_ws.malformed && kafka && !(kafka.api_key in {11, 14, 36})')
test -z "$malformed" || { echo "$malformed" >&2; exit 1; }
