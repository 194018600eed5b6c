#!/bin/bash
# A pair with a witness whose two nodes are never there together: what one has started stands on no disk that the other can read, and the first is
# frozen, with its database writing on, when the second gets the votes. The database must not start there.
#
# As root, from the root of a clone whose ./mbr was run once. PRODUCT names another built copy.
# Ends with 0 when no two nodes wrote at one time and the second says whom it waits for, 1 when two wrote, 4 when the scene did not come about.
if [ -z "$LAB" ]; then
  export PRODUCT=${PRODUCT:-$PWD/.build/current}
  LAB=$(mktemp -d)
  export LAB
  trap 'rm -rf "$LAB"' EXIT
  unshare --net --pid --fork --kill-child --mount-proc bash "$0"
  exit $?
fi

say() { echo "$(date +%T.%3N) $*"; }
mbr() { "$PRODUCT/mbr/mbr" "$@"; }
cd "$LAB" || exit 4
ip link set lo up

# The database says who writes when.
cat > db.sh <<DB
#!/bin/bash
while true; do echo "\$(date +%s%3N) \$MEMBERSHIP_NODE" >> $LAB/db.log; sleep 0.2; done
DB
chmod +x db.sh
touch db.log

mkdir n1 n2 witness
mbr ca init --dir pki > /dev/null
for n in n1 n2; do mbr ca issue $n --san membership://web/node/$n --dir pki --out $n/node > /dev/null; done
mbr ca issue witness --node --san 127.0.0.9 --dir pki --out witness/witness > /dev/null
for place in n1 n2 witness; do cp pki/ca.pem $place/; done
mbr key generate --out n1/web.key > /dev/null
install -m 600 n1/web.key n2/web.key
cat > n1/membership.yaml <<YAML
cluster: web
key_file: web.key
quorum:
  witness: { address: "127.0.0.9:5403", algorithm: ffsplit, ca_file: ca.pem, certificate_file: node.pem, key_file: node.key }
nodes:
  - { name: n1, id: 1, links: ["127.0.0.1:16505"] }
  - { name: n2, id: 2, links: ["127.0.0.2:16505"] }
resources:
  - { name: db, type: process, command: [$LAB/db.sh], exclusive: true, prefer: [n2] }
YAML
cp n1/membership.yaml n2/
printf 'listen: "127.0.0.9:5403"\ntls: { ca: ca.pem, certificate: witness.pem, key: witness.key }\nclusters: any\n' > witness/witness.yaml
"$PRODUCT/membershipd/membershipd" --witness --config witness/witness.yaml --state-dir "$LAB/witness-state" > witness.log 2>&1 &

# Each node is a machine of its own as far as processes and boots go.
boot() { cat /proc/sys/kernel/random/uuid > "boot$1"; }
start() {
  mkdir -p "s$1"
  setsid unshare --mount --propagation private sh -c 'mount --bind "$1" /proc/sys/kernel/random/boot_id; shift; exec "$@"' - "$LAB/boot$1" \
    "$PRODUCT/membershipd/membershipd" --config "n$1/membership.yaml" --node "n$1" --state-dir "$LAB/s$1" --socket "$LAB/s$1.sock" >> "d$1.log" 2>&1 &
  disown
}
# The process ids of daemon and keeper of a node, which name its directory, and of what they run, which knows the node's name.
programs() { for p in /proc/[0-9]*; do { tr '\0' ' ' < "$p/cmdline"; } 2> /dev/null | grep -q "$LAB/s$1[/ ]" && echo "${p#/proc/}"; done; }
databases() { for p in /proc/[0-9]*; do { tr '\0' '\n' < "$p/environ"; } 2> /dev/null | grep -qx "MEMBERSHIP_NODE=n$1" && echo "${p#/proc/}"; done; }
why() { mbr why db --socket "$LAB/s$1.sock" 2>&1 | tr '\n' ' '; }
until_says() {
  for _ in $(seq 120); do why "$1" | grep -Eq "$2" && return; sleep 0.5; done
  say "timed out waiting for n$1 to report: $2"; why "$1"; exit 4
}

boot 1; boot 2
start 1; start 2
until_says 1 "running on n2"
say "db is running on n2; cutting the power of n2"
kill -9 $(programs 2) $(databases 2); boot 2
until_says 1 "blocked|confirm-down"
for _ in $(seq 60); do mbr node confirm-down n2 --socket "$LAB/s1.sock" > /dev/null 2>&1 && break; sleep 0.5; done
until_says 1 "running on n1"
say "db is running on n1 after confirm-down; freezing the daemon and keeper of n1, and booting n2"
kill -STOP $(programs 1)
start 2
until_says 2 "n1"
sleep 15
say "n2 reports: $(why 2 | cut -c1-240)"

# n2 has written before the first line of n1 only: after it n1 never stopped.
grep -q " n1" db.log && grep -q " n2" db.log || { say "db never wrote on both nodes: nothing was tested"; exit 4; }
if sed -n '/ n1$/,$p' db.log | grep -q " n2"; then say "SPLIT BRAIN: two nodes wrote at the same time"; exit 1; fi
say "only one node wrote at a time"
