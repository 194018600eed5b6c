using System.Xml.Linq;
using Membership.Namespaces;

namespace Membership.Daemon.Tests.Pacemaker;

/// <summary>Runs Debian's Pacemaker tools on files. They get no network, start no agent and write nothing to this host.</summary>
internal static class PacemakerTools
{
    private static readonly string Packages = Path.Combine(ExecutablesUnderTest.RepositoryRoot, ".build/debian/pacemaker");

    /// <summary>Returns why the tools cannot run here, or null if they can.</summary>
    public static string? DescribeMissing() =>
        !File.Exists(Path.Combine(Packages, "packages"))
            ? "Pacemaker is not unpacked. Run as root: tests/system/unpack-packages.sh pacemaker"
        : ExternalCommand.Execute("unshare", "--mount", "--net", "true").Code != 0 ? "Mount and network namespaces need root."
        : null;

    /// <summary>Lets the scheduler act on a CIB until nothing changes, and returns the nodes of each running primitive.</summary>
    /// <param name="result">The file that receives the CIB with the new status.</param>
    /// <param name="events">Options of crm_simulate that inject an event.</param>
    public static ILookup<string, string> Simulate(string cib, string result, params string[] events)
    {
        var placement = SimulateTransition(cib, result, events);
        for (var round = 0; round < 5; round++)
        {
            var next = SimulateTransition(result, result, []);
            if (next.SequenceEqual(placement)) return placement.ToLookup(static each => each.Resource, static each => each.Node);
            placement = next;
        }

        throw new InvalidOperationException($"Pacemaker's placement of {cib} does not come to rest");
    }

    /// <summary>Converts a configuration in crm's syntax to a CIB.</summary>
    public static void ConvertToXml(string text, string cib) =>
        Run("cibadmin --empty >\"$2\" && CIB_file=$2 crm --force configure load update \"$1\"", text, cib);

    /// <summary>Returns what <c>crm configure show</c> prints for a CIB, with passwords.</summary>
    public static string Show(string cib) => Run(
        "cp \"$1\" /var/cib.xml && printf '[core]\\nobscure_pattern = none\\n' >~/.config/crm/crm.conf "
        + "&& CIB_file=/var/cib.xml crm -D plain configure show", cib);

    private static List<(string Resource, string Node)> SimulateTransition(string cib, string result, string[] events)
    {
        var output = Run("crm_simulate --simulate --output-as=xml \"$@\"", ["--xml-file", cib, "--save-output", result, .. events]);
        return
        [
            .. from resource in XElement.Parse(output).Descendants("revised_cluster_status").Descendants("resource")
               from node in resource.Elements("node")
               let pair = (((string?)resource.Attribute("id") ?? "").Split(':')[0], (string?)node.Attribute("name") ?? "")
               orderby pair
               select pair,
        ];
    }

    private static string Run(string script, params string[] arguments) => ExternalCommand.Run("unshare",
    [
        "--mount", "--net", "bash", "-euc", $"""
            mount -t overlay overlay -o lowerdir={Packages}/usr:/usr /usr
            mount -t tmpfs tmpfs /var
            export HOME=/var/home PATH=/usr/sbin:/usr/bin
            mkdir -p /var/log/crmsh /var/cache /var/tmp /var/lib/pacemaker/cib ~/.config/crm
            echo haclient:x:0: | cat /etc/group - >/var/group
            echo hacluster:x:0:0::/var/home:/bin/false | cat /etc/passwd - >/var/passwd
            mount --bind /var/group /etc/group
            mount --bind /var/passwd /etc/passwd
            {script}
            """,
        "bash", .. arguments,
    ]);
}
