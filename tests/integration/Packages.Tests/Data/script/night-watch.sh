#!/usr/bin/env bash
# Written for the mbr of commit 6c4d0cd, and never changed since: README.md. Calls it as scripts of operators do: flags, exit codes, JSON fields by a parser.
#   night-watch.sh CONFIGURATION      with mbr in PATH and MBR_SOCKET set, at a quorate node of a cluster of one
set -uo pipefail

# field EXPRESSION: a value of the JSON object on standard input, as Python's json reads it.
field() { python3 -c 'import json, sys; answer = json.load(sys.stdin); print(eval(sys.argv[1], {"answer": answer, "isinstance": isinstance, "int": int, "str": str, "sorted": sorted}))' "$1"; }

# code COMMAND...: its exit code alone.
code() { "$@" >/dev/null 2>&1; echo "$* -> $?"; }

echo "cluster: $(mbr status --timeout 30s --json | field 'answer["cluster"], answer["state"], answer["node"]["name"], answer["quorum"]["quorate"], answer["view"]["members"]')"
echo "node: $(mbr node list --json --timeout 30s | field '[(node["id"], node["name"], node["state"], node["votes"]) for node in answer["nodes"]]')"
echo "quorum: $(mbr quorum status --timeout 30s --json | field 'answer["votes"], answer["needed"], answer["expected"], answer["mode"], answer["witness"], answer["members"][0]["present"]')"
echo "view: $(mbr view list --timeout 30s --json | field 'answer["views"][-1]["kind"], isinstance(answer["views"][-1]["number"], int), answer["views"][-1]["members"][0]["node"]')"
echo "check: $(mbr check quorum --warn 0 --timeout 30s --json | field 'answer["check"], answer["state"], answer["exit"], answer["values"]["votes"]')"
echo "exclusive: $(mbr check quorum --exclusive --timeout 30s --json | field 'answer["check"], answer["exit"], answer["values"]["exclusive"], isinstance(answer["values"]["for_ms"], int)')"
echo "groups: $(mbr group list --timeout 30s --json | field 'answer["groups"]')"
echo "sent: $(mbr group send night --count 3 --size 100 --level safe --timeout 30s --json | tail -n 1 | field 'answer["event"], answer["size"], isinstance(answer["seq"], int)')"
echo "who: $(mbr auth whoami --timeout 30s --json | field 'isinstance(answer["identity"], str), answer["role"]')"
echo "version: $(mbr version --json | field 'answer["name"], answer["contract"], sorted(answer)')"
echo "configuration: $(mbr config check "$1" --json | field 'answer["ok"], answer["mistakes"], answer["warnings"]')"
echo "code: $(mbr explain MB1206 --json | field 'answer["code"], answer["exit"]')"
echo "nobody there: $(mbr status --json --socket /nonexistent.sock 2>&1 >/dev/null | field 'answer["error"]["code"], answer["error"]["exit"]')"

code mbr --timeout 30s
code mbr check links --timeout 30s
code mbr check quorum --warn 9 --timeout 30s
code mbr check quorum --crit 9 --timeout 30s
code mbr group members nobody --timeout 30s
code mbr status --socket /nonexistent.sock
code mbr status --no-such-flag
code mbr config check /nonexistent.yaml
code mbr ring send --count 2 --size 32 --level agreed --timeout 30s
