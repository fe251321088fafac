# Keeps the first pod from founding a new cluster: it waits for the files of `catenary cluster init --restore`. The
# other founders wait for this pod, and then join it.
set -eu
case "$POD_NAME" in *-0) ;; *) exit 0 ;; esac
cd "$DATA"
if [ -e node/cluster.json ]; then exit 0; fi
echo "waiting for $DATA/restored.tar: see docs/operations/kubernetes.md"
until [ -e restored.tar ]; do sleep 1; done
rm -rf restored
mkdir restored
if ! tar -xf restored.tar -C restored || [ -e restored/node-2 ] || [ ! -e restored/node-1 ] ||
  [ ! -e restored/cluster.json ]; then
  rm restored.tar
  echo "restored.tar must contain cluster.json and node-1 alone. Create it with --nodes 1, and send it again" >&2
  exit 1
fi
mv restored/cluster.json restored/node-1/
# A node without a cluster has nothing to lose.
rm -rf node
mv restored/node-1 node
rm -rf restored restored.tar
