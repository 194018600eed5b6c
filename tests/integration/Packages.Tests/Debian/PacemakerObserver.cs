using System.Xml.Linq;
using Membership.Namespaces;

namespace Membership.Packages.Tests.Debian;

/// <summary>Reads Pacemaker's state on n1, and is the power switch behind the fence agent <c>fence_switch</c>.</summary>
internal sealed class PacemakerObserver(DebianTestHosts hosts)
{
    /// <summary>The agent leaves a file with the name of its target, and succeeds when the switch has removed it.</summary>
    public const string InstallFenceAgent = """
        install /dev/stdin /usr/sbin/fence_switch <<'END'
        #!/bin/sh
        input=$(cat)
        value() { echo "$input" | sed -n "s/^$1=//p"; }
        case $(value action) in
            metadata) echo '<resource-agent name="fence_switch"><parameters><parameter name="plug"/></parameters>
                <actions><action name="off"/><action name="monitor"/></actions></resource-agent>' ;;
            off) install -D /dev/null /run/fence/$(value plug); while [ -e /run/fence/$(value plug) ]; do sleep 0.1; done ;;
        esac
        END
        """;

    private const string PrintStatusIfIdle =
        "crmadmin --timeout 2s --status $(crmadmin --timeout 2s --dc_lookup --quiet) | grep -q S_IDLE && crm_mon --output-as=xml";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    private readonly SortedSet<string> _fenced = new(StringComparer.Ordinal);

    /// <summary>Waits until Pacemaker is idle in a state. Returns the nodes that it has fenced since the last call.</summary>
    /// <param name="expected">The state, such as <c>n1 n2 n3:offline; web on n2</c>.</param>
    public async Task<string[]> AwaitAsync(string expected)
    {
        var state = "";
        await Eventually.HoldsAsync(expected, Timeout, () => (state = Observe()) == expected, () => state);
        string[] fenced = [.. _fenced];
        _fenced.Clear();
        return fenced;
    }

    private string Observe()
    {
        foreach (var request in hosts.ListFiles("/run/fence"))
        {
            _fenced.Add(Path.GetFileName(request));
            hosts.PowerOff(Path.GetFileName(request));
            File.Delete(request);
        }

        var (code, xml, error) = hosts.Execute("n1", PrintStatusIfIdle);
        if (code != 0) return $"Pacemaker is busy: {xml}{error}";
        var status = XElement.Parse(xml);
        var nodes = status.Elements("nodes").Elements().Select(static node => $"{node.Attribute("name")?.Value}{Describe(node)}");
        var owners = status.Elements("resources").Elements().Where(static resource => resource.Attribute("id")?.Value == "web")
            .Elements("node").Select(static node => node.Attribute("name")?.Value);
        return $"{string.Join(' ', nodes)}; web on {string.Join(' ', owners)}";
    }

    private static string Describe(XElement node) =>
        (bool?)node.Attribute("unclean") == true ? ":unclean"
        : (bool?)node.Attribute("pending") == true ? ":pending"
        : (bool?)node.Attribute("online") == true ? "" : ":offline";
}
