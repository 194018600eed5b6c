using Membership.Text;
using Membership.V1;

namespace Membership.Cli.HeartbeatCommands;

/// <summary>
/// Prints the output of each <c>cl_status</c> sub-command from the daemon's status. Scripts parse the default output; -m selects
/// human-readable output.
/// </summary>
internal sealed class ClStatusQueries(
    GetStatusResponse status, ResourceTable resources, ClStatusOptions options, TextWriter output, TextWriter error)
{
    private bool IsHumanReadable => options.OptionLetters.Contains('m');

    private bool IsVerbose => options.OptionLetters.Contains('v');

    public int PrintDaemonStatus()
    {
        if (!IsVerbose)
            return Print("Heartbeat is running on this machine.");
        Print($"version:\t{status.Version}", $"Heartbeat version {status.Version}");
        Print("managed by:\tmembership", "Resources controlled by membership");
        return PrintNodes();
    }

    public int PrintNodes()
    {
        if (IsHumanReadable)
            output.WriteLine("The nodes are as follow:");
        if (options.OptionLetters.Contains('p') && !options.OptionLetters.Contains('n'))
            return ClStatusExitCode.Success;   // There are no ping nodes.
        foreach (var node in status.Nodes)
        {
            output.WriteLine(IsVerbose ? $"\n{node.Name}\t{FormatState(node.State)}\t(nodetype: normal)" : node.Name);
            if (IsVerbose)
                PrintLinks(node.Name);
        }
        return ClStatusExitCode.Success;
    }

    public int PrintNodeStatus(string name) => WithNode(name, node =>
    {
        var value = FormatState(node.State);
        Print(value, $"The cluster node {name} is {value}");
        return node.State == NodeState.Member ? ClStatusExitCode.Success : ClStatusExitCode.FalseOrUnreachable;
    });

    public int PrintNodeType(string name) => WithNode(name, _ => Print("normal", $"The node {name}'s type: normal"));

    public int PrintNodeWeight(string name) =>
        WithNode(name, node => Print($"{node.Votes}", $"The weight of the cluster node {name} is {node.Votes}"));

    public int PrintNodeSite(string name) => WithNode(name, _ => Print("", $"The site of the cluster node {name} is "));

    public int PrintLinks(string name) => WithNode(name, node =>
    {
        if (IsHumanReadable)
            output.WriteLine("\tthis node has the following heartbeat links:");
        foreach (var (link, isUp) in GetLinkStates(node))
            output.WriteLine(IsVerbose ? $"\t{link}\t{FormatState(isUp)}" : $"\t{link}");
        return ClStatusExitCode.Success;
    });

    public int PrintLinkStatus(string name, string link) => WithNode(name, node =>
    {
        foreach (var (known, isUp) in GetLinkStates(node))
        {
            if (known != link)
                continue;
            Print(FormatState(isUp), $"The node {name}'s heartbeat link {link} is {FormatState(isUp)}");
            return isUp ? ClStatusExitCode.Success : ClStatusExitCode.FalseOrUnreachable;
        }
        return ReportError(
            "Cannot get heartbeat link status", $"{name} has no link {Escape.ForTerminal(link)}; see cl_status listhblinks {name}",
            ClStatusExitCode.Unknown);
    });

    /// <summary>
    /// Prints the status of a heartbeat API client. The result is always "offline", because such clients do not exist here.
    /// </summary>
    public int PrintClientStatus()
    {
        output.WriteLine("offline");
        return ClStatusExitCode.FalseOrUnreachable;
    }

    public int PrintResourceStatus()
    {
        var held = ResourceGroup.GetRscStatus(status.Node, resources);
        return Print(held, $"This node is holding {held} resources.");
    }

    public int PrintParameter()
    {
        if (options.Value is not { } name)
        {
            error.WriteLine("cl_status: ERROR: parameter name required");
            return ClStatusExitCode.BadParameter;
        }
        var value = name switch
        {
            "hbversion" => status.Version,
            "cluster" => status.Cluster,
            _ => null,
        };
        return value is null
            ? ReportError(
                $"Cannot get parameter {Escape.ForTerminal(name)}'s value",
                "the parameter is not supported; use mbr config show to see the cluster's settings", ClStatusExitCode.FalseOrUnreachable)
            : Print(value, $"Heartbeat parameter {name}'s value: {value}");
    }

    private static string FormatState(NodeState state) => state switch
    {
        NodeState.Member => "active",
        NodeState.HeldOut => "init",   // Not "up", which would exit 0 although the node cannot run resources yet.
        _ => "dead",
    };

    private static string FormatState(bool isUp) => isUp ? "up" : "dead";

    // A daemon has no links to itself. For the local node, report its links to the peers: a link is up if it reaches at least one peer.
    private IEnumerable<(string Name, bool IsUp)> GetLinkStates(NodeStatus node) =>
        (node.Node == status.Node ? status.Nodes.SelectMany(static other => other.Links) : node.Links)
            .GroupBy(static link => link.Name).Select(static same => (same.Key, same.Any(static link => link.State == LinkState.Up)));

    private int WithNode(string name, Func<NodeStatus, int> query)
    {
        if (status.Nodes.FirstOrDefault(node => node.Name == name) is { } found)
            return query(found);
        error.WriteLine("Error. May be due to incorrect node name");
        return ClStatusExitCode.BadParameter;
    }

    private int Print(string value, string? humanReadable = null)
    {
        output.WriteLine(IsHumanReadable ? humanReadable ?? value : value);
        return ClStatusExitCode.Success;
    }

    private int ReportError(string what, string reason, int exitCode)
    {
        error.WriteLine($"cl_status: ERROR: {what}\ncl_status: ERROR: REASON: {reason}");
        return exitCode;
    }
}
