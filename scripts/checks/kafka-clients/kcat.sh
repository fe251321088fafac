# Writes and reads with the guide's properties for kcat, in the file that the first argument names.
set -eu
seq -f '%.0f' "$3" $(($4 - 1)) | kcat -F "$1" -P -t "$2" -z lz4
kcat -F "$1" -X auto.offset.reset=earliest -q -c $(($4 - $3)) -G billing "$2"
