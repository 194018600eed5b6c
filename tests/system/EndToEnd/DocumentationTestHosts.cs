using System.Diagnostics;
using System.Text.RegularExpressions;
using Membership.Manual;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>A code block in a manual page: commands, a file to install on all hosts, or an edit of one host's configuration.</summary>
/// <param name="Hosts">The hosts that run the commands, in order, or whose configuration is edited. Empty for any other file.</param>
/// <param name="File">The path of the file, or null for commands.</param>
/// <param name="IsRepeated">True if the commands are retried until they succeed.</param>
internal sealed record DocumentationCodeBlock(string Section, IReadOnlyList<string> Hosts, string? File, bool IsRepeated, string Text);

/// <summary>
/// Simulated hosts that run the commands of a manual page verbatim. Each has its own network, host name, <c>/etc</c>, <c>/run</c>,
/// <c>/var/lib</c> and <c>/usr/local/sbin</c>.
/// </summary>
/// <remarks>
/// A small shell script replaces <c>systemctl</c> and runs the ExecStart= line of the packaged unit. <c>scp</c> is replaced by a local
/// copy.
/// </remarks>
internal sealed partial class DocumentationTestHosts : IDisposable
{
    private const string ConfigurationPath = "/etc/membership/membership.yaml";
    private const string Invite = "mbr cluster invite";

    private static readonly TimeSpan CommandTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan RetryTimeout = TimeSpan.FromSeconds(40);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);   // Each attempt starts a process.
    private static readonly string[] PerHostDirectories = ["etc", "run", "var/lib", "var/log", "usr/local/sbin"];

    /// <summary>
    /// The directory into which test.sh unpacks the products that operators migrate from: heartbeat, keepalived and ucarp.
    /// </summary>
    public static readonly string LegacyProductsDirectory = Path.Combine(ExecutablesUnderTest.RepositoryRoot, ".build/debian/legacy");

    private readonly string _rootDirectory = Directory.CreateTempSubdirectory("membership-doc.").FullName;
    private readonly IReadOnlyList<string> _names;
    private readonly Action<string> _output;
    private readonly bool _hasLegacyProducts;
    private readonly Dictionary<string, PackagedHost> _packagedHosts = [];
    private (string Host, string Token)? _invitation;

    /// <param name="names">The host names. In the manual, the first host has the address 10.0.0.1, and so on.</param>
    /// <param name="output">Receives the output that is shown if the test fails.</param>
    /// <param name="hasLegacyProducts">True to install heartbeat, keepalived and ucarp on the hosts.</param>
    /// <param name="packageSets">The sets of Debian's packages to install, which makes each host a <see cref="PackagedHost"/>.</param>
    public DocumentationTestHosts(
        IReadOnlyList<string> names, Action<string> output, bool hasLegacyProducts = false, IReadOnlyList<string>? packageSets = null)
    {
        (_names, _output, _hasLegacyProducts) = (names, output, hasLegacyProducts);
        Network = new VirtualNetwork(names.Count, 1);
        foreach (var name in names)
        {
            foreach (var folder in PerHostDirectories) Directory.CreateDirectory(Path.Combine(_rootDirectory, name, folder));
            ExternalCommand.Run("cp", "-a", "/etc/.", Path.Combine(_rootDirectory, name, "etc"));
            File.AppendAllLines(
                Path.Combine(_rootDirectory, name, "etc/hosts"),
                names.Select((host, index) => $"{VirtualNetwork.Address(index + 1)} {host}"));
            WriteProgram(name, "systemctl", SystemctlScript);
            WriteProgram(name, "killall", KillallScript);
            WriteProgram(name, "scp", $"shift; to=${{!#}}; cp -p \"${{@:1:$#-1}}\" \"{_rootDirectory}/${{to%%:*}}${{to#*:}}\"");
            File.CreateSymbolicLink(Path.Combine(_rootDirectory, name, "usr/local/sbin/mbr"), ExecutablesUnderTest.CliPath);
            File.CreateSymbolicLink(Path.Combine(_rootDirectory, name, "usr/local/sbin/membershipd"), ExecutablesUnderTest.DaemonPath);
            if (hasLegacyProducts) InstallLegacyProducts(name);
            if (packageSets is null) continue;
            _packagedHosts[name] = new PackagedHost(
                name, Network.GetNamespaceName(GetHostNumber(name)), Path.Combine(_rootDirectory, name),
                [.. PerHostDirectories, "srv", "var/cache", "var/spool"], packageSets);
            _packagedHosts[name].InstallPackages();
        }
    }

    /// <summary>The virtual network that connects the hosts.</summary>
    public VirtualNetwork Network { get; }

    /// <summary>
    /// A replacement for <c>killall</c>. All hosts share one process table, so it kills only the processes in the caller's network
    /// namespace.
    /// </summary>
    private const string KillallScript = """
        for process in $(pidof "$1"); do
            [[ $(readlink /proc/$process/ns/net) != $(readlink /proc/self/ns/net) ]] || kill "$process"
        done
        """;

    private const string HeartbeatExecutablePath = "/usr/libexec/heartbeat/heartbeat";

    private static string SystemctlScript => $$"""
        if [[ $1 == --quiet ]]; then    # mbr cluster init and join enable a unit, and then start it and wait until it is ready
            rm -rf /run/systemd    # they look for systemd, and no other program must find it
            [[ $2 != enable ]] || exit 0
            [[ $2 != restart || ! -e /run/$3.pid ]] || while kill "$(cat "/run/$3.pid")" 2>/dev/null; do sleep 0.05; done
            "$0" start "$3"
            until [[ $3 != membershipd ]] || mbr node list &>/dev/null; do sleep 0.1; done
            exit 0
        fi
        verb=$1; shift; [[ $1 != --now ]] || shift
        if [[ $1 == heartbeat && -x {{HeartbeatExecutablePath}} ]]; then
            [[ $verb == enable ]] && how= || how=-k    # with -k, the command returns once the running heartbeat has exited
            export OCF_RESKEY_nic=    # otherwise heartbeat's IP address script insists on eth0
            exec {{HeartbeatExecutablePath}} $how >>/var/lib/log 2>&1 </dev/null
        fi
        if [[ $1 == keepalived && -x /usr/sbin/keepalived ]]; then
            if [[ $verb == enable ]]; then exec keepalived --vrrp --log-console --log-detail >>/var/lib/log 2>&1 </dev/null; fi
            while kill "$(cat /run/keepalived.pid)" 2>/dev/null; do sleep 0.05; done
            exit 0
        fi
        if [[ $1 == membership-witness ]]; then
            words=$(sed -n 's/^ExecStart=[^ ]*//p' "{{ExecutablesUnderTest.RepositoryRoot}}/packaging/systemd/$1.service")
            setsid nohup membershipd $words >>/var/lib/log 2>&1 </dev/null &
            exit 0
        fi
        [[ $1 == membershipd ]] || exit 0    # any other unit belongs to a legacy product that is not installed here
        case $verb in
            enable|start)
                words=$(sed -n 's/^ExecStart=[^ ]*//p' "{{ExecutablesUnderTest.RepositoryRoot}}/packaging/systemd/membershipd.service")
                setsid nohup membershipd $words >>/var/lib/log 2>&1 </dev/null &
                echo $! >/run/membershipd.pid ;;
            restart)
                while kill "$(cat /run/membershipd.pid)" 2>/dev/null; do sleep 0.05; done
                "$0" start membershipd ;;
            disable|stop)
                pid=$(cat /run/membershipd.pid)
                output=$(mbr node stop --yes 2>&1) || echo "$output" >&2    # same effect as when systemd stops the unit
                while kill -0 "$pid" 2>/dev/null; do sleep 0.05; done ;;
        esac
        """;

    /// <summary>Returns the code blocks of a page that name their hosts or their file, in order.</summary>
    public static IReadOnlyList<DocumentationCodeBlock> ReadCodeBlocks(string page) =>
    [
        .. from block in ManualPage.Parse(ManualPage.Read(page))
           where block is { Language: "sh" or "ini" or "yaml", IsUnlabelled: false, IsIllustration: false }
           let file = block.File ?? (block.Language == "yaml" ? ConfigurationPath : null)
           select new DocumentationCodeBlock(block.Section, block.File is null ? block.Hosts : [], file, block.IsRepeated, block.Text),
    ];

    /// <summary>Carries out a code block. An invitation stays open until a later block uses its token as TOKEN.</summary>
    public async Task RunBlockAsync(DocumentationCodeBlock block)
    {
        if (block is { File: not null, Hosts: [var editor] }) EditConfiguration(editor, block.Text);
        else if (block.File is { } file) foreach (var machine in _names) WriteFile(machine, file, block.Text);
        else
        {
            Assert.NotEmpty(block.Hosts);
            foreach (var machine in block.Hosts) await TypeAsync(machine, block.Text, block.IsRepeated);
        }
    }

    /// <summary>Creates the managed cluster <c>web</c> without resources, as docs/guide/first-cluster.md does.</summary>
    public async Task CreateClusterAsync(params string[] nodes)
    {
        await TypeAsync(nodes[0], "mbr cluster init web");
        foreach (var node in nodes[1..])
        {
            await TypeAsync(nodes[0], Invite);
            await TypeAsync(node, "mbr cluster join TOKEN");
        }
    }

    /// <summary>Fails the test unless a change on one node is installed on all of them, which needs a managed cluster.</summary>
    public async Task AssertManagedAsync(params string[] nodes)
    {
        await RunAsync(nodes[0], $"echo '# edited' >>{ConfigurationPath}; mbr config apply --yes");
        Assert.All(nodes, node => Assert.Contains("# edited", ReadLines(node, ConfigurationPath)));
    }

    /// <summary>Runs a shell script on a host and returns its output. The test fails if any line of the script fails.</summary>
    public async Task<string> RunAsync(string machine, string script, bool isRepeated = false)
    {
        var (code, stdout, error) = Execute(machine, script);
        for (var from = Stopwatch.GetTimestamp(); isRepeated && code != 0 && Stopwatch.GetElapsedTime(from) < RetryTimeout;
            (code, stdout, error) = Execute(machine, script))
            await Task.Delay(RetryInterval);
        _output($"{machine}$ {script.Trim()}\n{stdout}{error}");
        Assert.True(code == 0, $"{machine}: exit {code}: {script}\n{stdout}{error}");
        return stdout;
    }

    /// <summary>Writes a file on a host, replacing the manual's addresses and interface names with those of the test network.</summary>
    public void WriteFile(string machine, string path, string text, UnixFileMode mode = UnixFileMode.UserRead | UnixFileMode.UserWrite)
    {
        var file = Path.Combine(_rootDirectory, machine, path.TrimStart('/'));
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        File.WriteAllText(file, MapToTestNetwork(text));
        File.SetUnixFileMode(file, text.StartsWith("#!", StringComparison.Ordinal) ? mode | UnixFileMode.UserExecute : mode);
    }

    /// <summary>Returns the lines of a file on a host, or an empty list if the file does not exist.</summary>
    public IReadOnlyList<string> ReadLines(string machine, string path) =>
        Path.Combine(_rootDirectory, machine, path.TrimStart('/')) is var file && File.Exists(file) ? File.ReadAllLines(file) : [];

    /// <summary>Simulates a power loss. The host loses its processes, <c>/run</c>, its virtual IPs and its nftables rules.</summary>
    public void PowerOff(string machine)
    {
        Network.PowerOff(GetHostNumber(machine));
        _packagedHosts.GetValueOrDefault(machine)?.PowerOff();
        Directory.Delete(Path.Combine(_rootDirectory, machine, "run"), recursive: true);
        Directory.CreateDirectory(Path.Combine(_rootDirectory, machine, "run"));
        ExternalCommand.Execute("ip", "netns", "exec", Network.GetNamespaceName(GetHostNumber(machine)), "nft", "flush", "ruleset");
    }

    /// <summary>Suspends or resumes all processes of a host that has Debian's packages.</summary>
    public void SetFrozen(string machine, bool isFrozen) => _packagedHosts[machine].SetFrozen(isFrozen);

    /// <summary>Powers a host on again and starts membershipd, as an enabled unit would at boot.</summary>
    public Task<string> PowerOnAsync(string machine)
    {
        Network.SetAllLinksPlugged(GetHostNumber(machine), plugged: true);
        return RunAsync(machine, "systemctl start membershipd");
    }

    /// <summary>
    /// Blocks or unblocks traffic between the first two hosts at the switch. Both keep their carrier and can still reach all other hosts.
    /// </summary>
    public void SetPartitioned(bool isPartitioned = true)
    {
        foreach (var host in (int[])[1, 2])
            ExternalCommand.Run(
                "ip", "-n", Network.BridgeNamespace, "link", "set", $"v{host}l0", "type", "bridge_slave", "isolated",
                isPartitioned ? "on" : "off");
    }

    /// <summary>Returns true if the host has an IP address, given as it is written in the manual.</summary>
    public bool HasAddress(string machine, string address) => Network.HasAddress(GetHostNumber(machine), MapToTestNetwork(address));

    /// <summary>Returns the host's number in the virtual network, starting at 1.</summary>
    public int GetHostNumber(string machine) => _names.ToList().IndexOf(machine) + 1;

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (var name in _names)
        {
            Network.PowerOff(GetHostNumber(name));
            _packagedHosts.GetValueOrDefault(name)?.PowerOff();
            foreach (var line in ReadLines(name, "/var/lib/log")) _output($"{name}: {line}");
            // The legacy products log here.
            foreach (var log in Directory.EnumerateFiles(Path.Combine(_rootDirectory, name, "var/log"), "*", SearchOption.AllDirectories))
                foreach (var line in File.ReadLines(log)) _output($"{name} {Path.GetFileName(log)}: {line}");
        }

        var logged = _names.SelectMany(name => ReadLines(name, "/var/lib/log")).ToList();
        Network.Dispose();
        Directory.Delete(_rootDirectory, recursive: true);
        UnexpectedErrorCollector.ThrowIfAnyIn(logged);
    }

    private async Task TypeAsync(string machine, string script, bool isRepeated = false)
    {
        // These commands start their unit only if they find systemd.
        if (HostSetupCommand().IsMatch(script)) script = $"install -D /dev/null /run/systemd/private\n{script}";
        if (script.IndexOf(Invite, StringComparison.Ordinal) is >= 0 and var invite)
        {
            await RunAsync(
                machine,
                $"{script[..invite]}rm -f /run/invited; : >/var/log/invitation\n"
                + $"({script[invite..].TrimEnd()} && touch /run/invited) >>/var/log/invitation 2>&1 </dev/null &");
            _invitation = (machine, (await RunAsync(machine, "grep ^mbr1_ /var/log/invitation", isRepeated: true)).Trim());
        }
        else if (_invitation is var (inviter, token) && script.Contains("TOKEN", StringComparison.Ordinal))
        {
            await RunAsync(machine, script.Replace("TOKEN", token, StringComparison.Ordinal));
            await RunAsync(inviter, "test -e /run/invited", isRepeated: true);
        }
        else await RunAsync(machine, script, isRepeated);
    }

    /// <summary>Appends top-level sections to a host's configuration, in place of those with the same keys.</summary>
    private void EditConfiguration(string machine, string sections)
    {
        var keys = TopLevelSection().Matches(sections).Select(static section => section.Groups["key"].Value).ToList();
        var file = Path.Combine(_rootDirectory, machine, ConfigurationPath.TrimStart('/'));
        var kept = TopLevelSection().Replace(File.ReadAllText(file), old => keys.Contains(old.Groups["key"].Value) ? "" : old.Value);
        File.WriteAllText(file, kept + MapToTestNetwork(sections));
    }

    /// <summary>
    /// Installs the legacy packages' files outside /usr, and creates the accounts and directories that their installation would create.
    /// </summary>
    private void InstallLegacyProducts(string machine)
    {
        foreach (var folder in (string[])["etc", "var/lib"])
            if (Directory.Exists(Path.Combine(LegacyProductsDirectory, folder)))
                ExternalCommand.Run(
                    "cp", "-a", Path.Combine(LegacyProductsDirectory, folder, "."), Path.Combine(_rootDirectory, machine, folder));
        File.AppendAllText(Path.Combine(_rootDirectory, machine, "etc/passwd"), "hacluster:x:797:797::/var/lib/heartbeat:/bin/false\n");
        File.AppendAllText(Path.Combine(_rootDirectory, machine, "etc/group"), "haclient:x:797:\n");
        var (code, _, error) = Execute(
            machine,
            "mkdir -p /run/lock /run/resource-agents /run/heartbeat/ccm /run/heartbeat/crm /run/heartbeat/dopd; "
            + "chown -R hacluster:haclient /run/heartbeat /var/lib/heartbeat");
        Assert.True(code == 0, error);
    }

    private (int Code, string Output, string Error) Execute(string machine, string script)
    {
        if (_packagedHosts.TryGetValue(machine, out var host)) return host.Execute(MapToTestNetwork(script), CommandTimeout);
        var programs = _hasLegacyProducts ? $"mount -t overlay overlay -o lowerdir={LegacyProductsDirectory}/usr:/usr /usr\n" : "";
        var binds = programs
            + string.Concat(PerHostDirectories.Select(folder => $"mount --bind {_rootDirectory}/{machine}/{folder} /{folder}\n"));
        return ExternalCommand.Execute(
            "ip", CommandTimeout, "netns", "exec", Network.GetNamespaceName(GetHostNumber(machine)), "env",
            $"DOTNET_ROOT={ExecutablesUnderTest.DotnetRoot}",
            "setpriv", "--bounding-set", "-sys_boot",   // heartbeat runs reboot -f after a failed stop
            "unshare", "--uts", "bash", "-euo", "pipefail", "-c",
            $"hostname {machine}\n{binds}export PATH=/usr/local/sbin:$PATH\n{MapToTestNetwork(script)}");
    }

    private void WriteProgram(string machine, string name, string script) =>
        WriteFile(
            machine, $"/usr/local/sbin/{name}", $"#!/bin/bash\n{script}\n",
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);

    private static string MapToTestNetwork(string text) =>
        text.Replace("10.0.0.", "10.98.0.", StringComparison.Ordinal).Replace("eth0", "l0", StringComparison.Ordinal);

    [GeneratedRegex(@"^(?<key>\w+):.*\n( .*\n)*", RegexOptions.Multiline)]
    private static partial Regex TopLevelSection();

    [GeneratedRegex("mbr cluster (init|join)")]
    private static partial Regex HostSetupCommand();
}
