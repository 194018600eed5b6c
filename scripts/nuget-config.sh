#!/usr/bin/env bash
# Writes a nuget.config into the current directory that restores Membership.* only from PACKAGES, and all other packages from the
# sources that are already configured. Without this mapping, a public package of the same name could be installed instead.
set -euo pipefail

fail() { echo "$2" >&2; exit "$1"; }
escape_xml() { sed 's/&/\&amp;/g; s/</\&lt;/g; s/"/\&quot;/g'; }

[[ $# == 1 && -d $1 ]] || fail 64 "usage: nuget-config.sh PACKAGES    (the output directory of dotnet pack)"
[[ -z $(find . -maxdepth 1 -iname nuget.config) ]] || fail 73 "nuget.config already exists here; docs/reference/dotnet.md has the lines to add to it"

# Once one package is mapped, NuGet uses only mapped sources, and their names differ between installations.
others=$(DOTNET_CLI_UI_LANGUAGE=en dotnet nuget list source | escape_xml |
    sed -n '/\. *membership \[/d; s|^ *[0-9]*\. *\(.*\) \[Enabled\]$|    <packageSource key="\1"><package pattern="*" /></packageSource>|p')
[[ -n $others ]] || fail 78 "no NuGet source is enabled for the client's dependencies; see: dotnet nuget list source"

cat >nuget.config <<XML
<configuration>
  <packageSources>
    <add key="membership" value="$(realpath "$1" | escape_xml)" />
  </packageSources>
  <packageSourceMapping>
    <packageSource key="membership"><package pattern="Membership.*" /></packageSource>
$others
  </packageSourceMapping>
</configuration>
XML
