using System.Diagnostics;
using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>A block of a document: commands typed on machines, or a file that lies on all of them.</summary>
/// <param name="Machines">Where it is typed, one after the other; empty for a file.</param>
/// <param name="File">Null for commands.</param>
/// <param name="IsRepeated">Typed until it succeeds.</param>
internal sealed record DocumentBlock(string Section, IReadOnlyList<string> Machines, string? File, bool IsRepeated, string Text);

/// <summary>The machines of a document, each with a network, a host name, and <c>/etc</c>, <c>/run</c>, <c>/var/lib</c> and <c>/usr/local/sbin</c> of its own: what the document says is typed letter by letter.</summary>
/// <remarks>In place of the service manager a few lines of shell start the words behind ExecStart= of the installed unit, and <c>scp</c> is a copy between folders.</remarks>
internal sealed partial class DocumentMachines : IDisposable
{
    private static readonly TimeSpan CommandLimit = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan RepeatLimit = TimeSpan.FromSeconds(40);
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(500);   // each try starts a program
    private static readonly string[] OwnFolders = ["etc", "run", "var/lib", "var/log", "usr/local/sbin"];

    /// <summary>Where test.sh unpacks the programs that operators come from.</summary>
    public static readonly string OldPrograms = Path.Combine(DaemonProgram.RepositoryRoot, ".build/old");

    private readonly string _top = Directory.CreateTempSubdirectory("membership-doc.").FullName;
    private readonly IReadOnlyList<string> _names;
    private readonly Action<string> _output;
    private readonly bool _hasOldPrograms;

    /// <param name="names">Host names; the first machine has the address 10.0.0.1 in the document, and so on.</param>
    /// <param name="output">Takes what is shown of a failed test.</param>
    /// <param name="hasOldPrograms">heartbeat, keepalived and ucarp are installed.</param>
    public DocumentMachines(IReadOnlyList<string> names, Action<string> output, bool hasOldPrograms = false)
    {
        (_names, _output, _hasOldPrograms) = (names, output, hasOldPrograms);
        Network = new VirtualNetwork(names.Count, 1);
        foreach (var name in names)
        {
            foreach (var folder in OwnFolders) Directory.CreateDirectory(Path.Combine(_top, name, folder));
            Command.Run("cp", "-a", "/etc/.", Path.Combine(_top, name, "etc"));
            File.AppendAllLines(Path.Combine(_top, name, "etc/hosts"), names.Select((host, index) => $"{VirtualNetwork.Address(index + 1)} {host}"));
            WriteProgram(name, "systemctl", Manager);
            WriteProgram(name, "killall", Killer);
            WriteProgram(name, "scp", $"shift; to=${{!#}}; cp -p \"${{@:1:$#-1}}\" \"{_top}/${{to%%:*}}${{to#*:}}\"");
            File.CreateSymbolicLink(Path.Combine(_top, name, "usr/local/sbin/mbr"), DaemonProgram.Cli);
            File.CreateSymbolicLink(Path.Combine(_top, name, "usr/local/sbin/membershipd"), DaemonProgram.Daemon);
            if (hasOldPrograms) Install(name);
        }
    }

    /// <summary>The wires.</summary>
    public VirtualNetwork Network { get; }

    /// <summary>Machines share their processes here: it ends those of its own machine alone.</summary>
    private const string Killer = """
        for process in $(pidof "$1"); do
            [[ $(readlink /proc/$process/ns/net) != $(readlink /proc/self/ns/net) ]] || kill "$process"
        done
        """;

    private const string Heartbeat = "/usr/libexec/heartbeat/heartbeat";

    private static string Manager => $$"""
        verb=$1; shift; [[ $1 != --now ]] || shift
        if [[ $1 == heartbeat && -x {{Heartbeat}} ]]; then
            [[ $verb == enable ]] && how= || how=-k    # the second ends when the one that runs has
            export OCF_RESKEY_nic=    # or its script for addresses insists on eth0
            exec {{Heartbeat}} $how >>/var/lib/log 2>&1 </dev/null
        fi
        if [[ $1 == keepalived && -x /usr/sbin/keepalived ]]; then
            if [[ $verb == enable ]]; then exec keepalived --vrrp --log-console --log-detail >>/var/lib/log 2>&1 </dev/null; fi
            while kill "$(cat /run/keepalived.pid)" 2>/dev/null; do sleep 0.05; done
            exit 0
        fi
        [[ $1 == membershipd ]] || exit 0    # of the old product: it is not installed here
        case $verb in
            enable|start)
                words=$(sed -n 's/^ExecStart=[^ ]*//p' "{{DaemonProgram.RepositoryRoot}}/packaging/systemd/membershipd.service")
                setsid nohup membershipd $words >>/var/lib/log 2>&1 </dev/null &
                echo $! >/run/membershipd.pid ;;
            disable|stop)
                pid=$(cat /run/membershipd.pid); mbr node stop >/dev/null    # as the daemon does when systemd says that it stops the unit
                while kill -0 "$pid" 2>/dev/null; do sleep 0.05; done ;;
        esac
        """;

    /// <summary>The blocks of a document in their order.</summary>
    public static IReadOnlyList<DocumentBlock> Read(string document)
    {
        var text = File.ReadAllText(Path.Combine(DaemonProgram.RepositoryRoot, "docs/operating", document));
        var section = "";
        var blocks = new List<DocumentBlock>();
        foreach (Match match in BlockOrTitle().Matches(text))
        {
            var words = match.Groups["info"].Value.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            if (match.Groups["title"].Success) section = match.Groups["title"].Value;
            else if (words is ["ini", var file]) blocks.Add(new DocumentBlock(section, [], file["file=".Length..], false, match.Groups["text"].Value));
            else blocks.Add(new DocumentBlock(section, [.. words.Skip(1).TakeWhile(static word => word != "until")], null, words.Contains("until"), match.Groups["text"].Value));
        }

        return blocks;
    }

    /// <summary>Does a block as written.</summary>
    public async Task DoAsync(DocumentBlock block)
    {
        if (block.File is { } file) foreach (var machine in _names) Write(machine, file, block.Text);
        else
        {
            Assert.NotEmpty(block.Machines);
            foreach (var machine in block.Machines) await TypeAsync(machine, block.Text, block.IsRepeated);
        }
    }

    /// <summary>Types a script on a machine; the test fails when one of its lines does.</summary>
    public async Task<string> TypeAsync(string machine, string script, bool isRepeated = false)
    {
        var (code, printed, error) = Execute(machine, script);
        for (var from = Stopwatch.GetTimestamp(); isRepeated && code != 0 && Stopwatch.GetElapsedTime(from) < RepeatLimit; (code, printed, error) = Execute(machine, script)) await Task.Delay(Pace);
        _output($"{machine}$ {script.Trim()}\n{printed}{error}");
        Assert.True(code == 0, $"{machine}: exit {code}: {script}\n{printed}{error}");
        return printed;
    }

    /// <summary>Writes a file of a machine; addresses and interfaces become those of this run.</summary>
    public void Write(string machine, string path, string text, UnixFileMode mode = UnixFileMode.UserRead | UnixFileMode.UserWrite)
    {
        var file = Path.Combine(_top, machine, path.TrimStart('/'));
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        File.WriteAllText(file, Local(text));
        File.SetUnixFileMode(file, text.StartsWith("#!", StringComparison.Ordinal) ? mode | UnixFileMode.UserExecute : mode);
    }

    /// <summary>The lines of a file of a machine; none where there is no such file.</summary>
    public IReadOnlyList<string> Lines(string machine, string path) => Path.Combine(_top, machine, path.TrimStart('/')) is var file && File.Exists(file) ? File.ReadAllLines(file) : [];

    /// <summary>A machine loses power: what was in memory is gone.</summary>
    public void PowerOff(string machine)
    {
        Network.PowerOff(NumberOf(machine));
        Directory.Delete(Path.Combine(_top, machine, "run"), recursive: true);
        Directory.CreateDirectory(Path.Combine(_top, machine, "run"));
        if (Network.HasAddress(NumberOf(machine), Local("10.0.0.100"))) Command.Run("ip", "-n", Network.Namespace(NumberOf(machine)), "address", "delete", $"{Local("10.0.0.100")}/24", "dev", "l0");
        Command.Execute("ip", "netns", "exec", Network.Namespace(NumberOf(machine)), "nft", "flush", "ruleset");
    }

    /// <summary>It starts again, with what was enabled.</summary>
    public Task<string> PowerOnAsync(string machine)
    {
        Network.SetCables(NumberOf(machine), plugged: true);
        return TypeAsync(machine, "systemctl start membershipd");
    }

    /// <summary>The switch passes nothing between the first two machines, or does again; both go on having their carrier and reach all others.</summary>
    public void Cut(bool isCut = true)
    {
        foreach (var host in (int[])[1, 2]) Command.Run("ip", "-n", Network.BridgeNamespace, "link", "set", $"v{host}l0", "type", "bridge_slave", "isolated", isCut ? "on" : "off");
    }

    /// <summary>It has an address of the document.</summary>
    public bool Has(string machine, string address) => Network.HasAddress(NumberOf(machine), Local(address));

    /// <summary>Its number on the network, from 1.</summary>
    public int NumberOf(string machine) => _names.ToList().IndexOf(machine) + 1;

    /// <inheritdoc/>
    public void Dispose()
    {
        foreach (var name in _names)
        {
            Network.PowerOff(NumberOf(name));
            foreach (var line in Lines(name, "/var/lib/log")) _output($"{name}: {line}");
            foreach (var log in Directory.EnumerateFiles(Path.Combine(_top, name, "var/log"), "*", SearchOption.AllDirectories))   // where the old programs write
                foreach (var line in File.ReadLines(log)) _output($"{name} {Path.GetFileName(log)}: {line}");
        }

        var logged = _names.SelectMany(name => Lines(name, "/var/lib/log")).ToList();
        Network.Dispose();
        Directory.Delete(_top, recursive: true);
        UnexpectedErrors.ThrowIfAnyIn(logged);
    }

    /// <summary>What the packages of the old programs put beside /usr, and what they do when they are installed.</summary>
    private void Install(string machine)
    {
        foreach (var folder in (string[])["etc", "var/lib"])
            if (Directory.Exists(Path.Combine(OldPrograms, folder))) Command.Run("cp", "-a", Path.Combine(OldPrograms, folder, "."), Path.Combine(_top, machine, folder));
        File.AppendAllText(Path.Combine(_top, machine, "etc/passwd"), "hacluster:x:797:797::/var/lib/heartbeat:/bin/false\n");
        File.AppendAllText(Path.Combine(_top, machine, "etc/group"), "haclient:x:797:\n");
        var (code, _, error) = Execute(machine, "mkdir -p /run/lock /run/resource-agents /run/heartbeat/ccm /run/heartbeat/crm /run/heartbeat/dopd; chown -R hacluster:haclient /run/heartbeat /var/lib/heartbeat");
        Assert.True(code == 0, error);
    }

    private (int Code, string Output, string Error) Execute(string machine, string script)
    {
        var programs = _hasOldPrograms ? $"mount -t overlay overlay -o lowerdir={OldPrograms}/usr:/usr /usr\n" : "";
        var binds = programs + string.Concat(OwnFolders.Select(folder => $"mount --bind {_top}/{machine}/{folder} /{folder}\n"));
        return Command.Execute(
            "ip", CommandLimit, "netns", "exec", Network.Namespace(NumberOf(machine)), "env", $"DOTNET_ROOT={DaemonProgram.DotnetRoot}", "unshare", "--uts", "bash", "-euo", "pipefail", "-c",
            $"hostname {machine}\n{binds}export PATH=/usr/local/sbin:$PATH\n{Local(script)}");
    }

    private void WriteProgram(string machine, string name, string script) =>
        Write(machine, $"/usr/local/sbin/{name}", $"#!/bin/bash\n{script}\n", UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);

    private static string Local(string text) => text.Replace("10.0.0.", "10.98.0.", StringComparison.Ordinal).Replace("eth0", "l0", StringComparison.Ordinal);

    [GeneratedRegex(@"^## (?<title>[^\n]+)$|^```(?<info>(?:sh|ini) [^\n]+)\n(?<text>.*?)^```$", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex BlockOrTitle();
}
