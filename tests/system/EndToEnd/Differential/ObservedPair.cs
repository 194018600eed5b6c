using Membership.Namespaces;

namespace Membership.EndToEnd.Differential;

/// <summary>Two hosts of the lab, with scripts that record their calls, and what can be seen of them from outside.</summary>
internal sealed class ObservedPair : IDisposable
{
    public const string VirtualIp = "10.0.0.100";

    private static readonly string[] Addresses = [VirtualIp, "10.0.0.101", "10.0.0.102"];

    /// <summary>Fails while the file <c>broken-HOST</c> exists.</summary>
    private const string CheckScript = "#!/bin/sh\n[ ! -e /lab/broken-$(hostname) ]\n";

    /// <summary>
    /// Records "HOST NAME ARGUMENTS" and whether the host has the address. Hangs while the file <c>slow</c> exists, and then fails if
    /// <c>failing</c> exists.
    /// </summary>
    private const string NotifyScript = $"""
        #!/bin/sh
        echo "$(hostname) $(basename "$0") $* $(ip -o address | grep -c ' {VirtualIp}/')" >>/lab/calls
        if [ -e /lab/slow ]; then
            echo >>/lab/hung
            while [ -e /lab/slow ]; do sleep 0.2; done
            echo >>/lab/finished
        fi
        [ ! -e /lab/failing ]

        """;

    /// <summary>Counts its good runs in <c>checked-HOST</c>. Hangs for one run if the file <c>hang-HOST</c> exists.</summary>
    private const string HangingScript =
        "#!/bin/sh\nif rm /lab/hang-$(hostname) 2>/dev/null; then exec sleep 30; fi\necho >>/lab/checked-$(hostname)\n";

    /// <summary>Starts nginx, or drains for a second and stops it. Counts its finished runs in <c>ARGUMENT-HOST</c>.</summary>
    private const string SwitchScript = """
        #!/bin/sh
        if [ "$1" = stop ]; then sleep 1; fi
        systemctl "$1" nginx
        echo >>"/lab/$1-$(hostname)"

        """;

    /// <summary>A resource script for heartbeat.</summary>
    private const string ServiceScript = """
        #!/bin/sh
        case $1 in
            start) touch /run/service ;;
            stop) rm -f /run/service ;;
            status) if [ -e /run/service ]; then echo running; exit 0; else echo stopped; exit 3; fi ;;
        esac
        echo "$(hostname) service $1 $(ip -o address | grep -c ' 10.0.0.100/')" >>/lab/calls

        """;

    private readonly Dictionary<string, bool> _isActive = [];
    private readonly List<string> _transitions = [];
    private int _readCalls;

    public ObservedPair(Action<string> output)
    {
        Lab = new DebianLab(output, hosts: 2);
        SetFlag("calls", true);
        foreach (var host in Lab.Names)
        {
            Lab.WriteFile(host, "/usr/local/bin/check", CheckScript);
            Lab.WriteFile(host, "/usr/local/bin/hanging-check", HangingScript);
            Lab.WriteFile(host, "/usr/local/bin/switch", SwitchScript);
            Lab.WriteFile(host, "/usr/local/bin/state", NotifyScript);
            Lab.WriteFile(host, "/usr/local/bin/generic", NotifyScript);
            Lab.WriteFile(host, "/etc/ha.d/resource.d/service", ServiceScript);
            Lab.Run(host, "systemctl enable --now nginx");
        }
    }

    public DebianLab Lab { get; }

    public void SetFlag(string name, bool isSet)
    {
        if (isSet) File.WriteAllText(GetPath(name), "");
        else File.Delete(GetPath(name));
    }

    public int CountLines(string name) => File.Exists(GetPath(name)) ? File.ReadLines(GetPath(name)).Count() : 0;

    /// <summary>Cuts the power. No script learns of that, so the host is a standby again afterwards.</summary>
    public void PowerOff(string host)
    {
        Lab.PowerOff(host);
        ReadCalls();
        foreach (var script in _isActive.Keys.Where(key => key.StartsWith(host, StringComparison.Ordinal))) _isActive.Remove(script);
    }

    /// <summary>Returns who answers a client, and which host has which address.</summary>
    public string DescribeService() =>
        $"served by [{Lab.Execute(DebianLab.Client, $"curl --noproxy '*' -sf -m 1 {VirtualIp}").Output.Trim()}], addresses "
        + string.Join(' ', Addresses.Select(address => $"[{string.Join(',', Lab.Names.Where(host => Lab.HasAddress(host, address)))}]"));

    /// <summary>Returns the transitions that each script has been told of since <see cref="ForgetTransitions"/>.</summary>
    public string DescribeTransitions()
    {
        ReadCalls();
        return string.Join("; ", _transitions.OrderBy(static line => string.Join(' ', line.Split(' ')[..2]), StringComparer.Ordinal));
    }

    public void ForgetTransitions() => _transitions.Clear();

    public void Dispose() => Lab.Dispose();

    /// <summary>
    /// Applies the differences that the import's notes name: a script is not called on a node that was a standby already, one call stands
    /// for the backup, fault and stop states, and the priority is the same on all nodes.
    /// </summary>
    private void ReadCalls()
    {
        foreach (var line in File.ReadAllLines(GetPath("calls")).Skip(_readCalls))
        {
            _readCalls++;
            var words = line.Split(' ');
            var (script, isActive) = ($"{words[0]} {words[1]}", words.Any(static word => word is "master" or "MASTER" or "start"));
            if (isActive == _isActive.GetValueOrDefault(script)) continue;
            _isActive[script] = isActive;
            var call = isActive ? string.Join(' ', words[2..].TakeWhile(static word => !char.IsAsciiDigit(word[0]))) : "released";
            _transitions.Add($"{script} {call} {(words[^1] == "0" ? "without" : "with")} the address");
        }
    }

    private string GetPath(string name) => Path.Join(Lab.SharedDirectory, name);
}
