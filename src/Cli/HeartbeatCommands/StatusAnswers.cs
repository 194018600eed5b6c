using Membership.V1;

namespace Membership.Cli.HeartbeatCommands;

/// <summary>Prints the output of each <c>cl_status</c> sub-command from the daemon's status. Scripts parse the default output; -m selects human-readable output.</summary>
internal sealed class StatusAnswers(GetStatusResponse status, ResourceTable resources, StatusOptions options, TextWriter output, TextWriter error)
{
    private bool ForPeople => options.Letters.Contains('m');

    private bool IsVerbose => options.Letters.Contains('v');

    public int IsRunning()
    {
        if (!IsVerbose)
            return Say("Heartbeat is running on this machine.");
        Say($"version:\t{status.Version}", $"Heartbeat version {status.Version}");
        Say("managed by:\tmembership", "Resources controlled by membership");
        return Nodes();
    }

    public int Nodes()
    {
        if (ForPeople)
            output.WriteLine("The nodes are as follow:");
        if (options.Letters.Contains('p') && !options.Letters.Contains('n'))
            return StatusExit.Yes;   // There are no ping nodes.
        foreach (var node in status.Nodes)
        {
            output.WriteLine(IsVerbose ? $"\n{node.Name}\t{WordOf(node.State)}\t(nodetype: normal)" : node.Name);
            if (IsVerbose)
                LinksOf(node.Name);
        }
        return StatusExit.Yes;
    }

    public int StateOf(string name) => About(name, node =>
    {
        var word = WordOf(node.State);
        Say(word, $"The cluster node {name} is {word}");
        return node.State == NodeState.Member ? StatusExit.Yes : StatusExit.No;
    });

    public int TypeOf(string name) => About(name, _ => Say("normal", $"The node {name}'s type: normal"));

    public int WeightOf(string name) => About(name, node => Say($"{node.Votes}", $"The weight of the cluster node {name} is {node.Votes}"));

    public int SiteOf(string name) => About(name, _ => Say("", $"The site of the cluster node {name} is "));

    public int LinksOf(string name) => About(name, node =>
    {
        if (ForPeople)
            output.WriteLine("\tthis node has the following heartbeat links:");
        foreach (var (link, isUp) in Links(node))
            output.WriteLine(IsVerbose ? $"\t{link}\t{WordOf(isUp)}" : $"\t{link}");
        return StatusExit.Yes;
    });

    public int StateOf(string name, string link) => About(name, node =>
    {
        foreach (var (known, isUp) in Links(node))
        {
            if (known != link)
                continue;
            Say(WordOf(isUp), $"The node {name}'s heartbeat link {link} is {WordOf(isUp)}");
            return isUp ? StatusExit.Yes : StatusExit.No;
        }
        return Cannot("Cannot get heartbeat link status", $"{name} has no link {Escape.ForTerminal(link)}; see cl_status listhblinks {name}", StatusExit.Unknown);
    });

    /// <summary>Prints the status of a heartbeat API client. The result is always "offline", because such clients do not exist here.</summary>
    public int Client()
    {
        output.WriteLine("offline");
        return StatusExit.No;
    }

    public int Held()
    {
        var held = ResourceGroup.HeldBy(status.Node, resources);
        return Say(held, $"This node is holding {held} resources.");
    }

    public int Parameter()
    {
        if (options.Value is not { } name)
        {
            error.WriteLine("cl_status: ERROR: parameter name required");
            return StatusExit.BadParameter;
        }
        var value = name switch
        {
            "hbversion" => status.Version,
            "cluster" => status.Cluster,
            _ => null,
        };
        return value is null
            ? Cannot($"Cannot get parameter {Escape.ForTerminal(name)}'s value", "the parameter is not supported; use mbr config show to see the cluster's settings", StatusExit.No)
            : Say(value, $"Heartbeat parameter {name}'s value: {value}");
    }

    private static string WordOf(NodeState state) => state switch
    {
        NodeState.Member => "active",
        NodeState.HeldOut => "init",   // Not "up", which would exit 0 although the node cannot run resources yet.
        _ => "dead",
    };

    private static string WordOf(bool isUp) => isUp ? "up" : "dead";

    // A daemon has no links to itself. For the local node, report its links to the peers: a link is up if it reaches at least one peer.
    private IEnumerable<(string Name, bool IsUp)> Links(NodeStatus node) =>
        (node.Node == status.Node ? status.Nodes.SelectMany(static other => other.Links) : node.Links)
            .GroupBy(static link => link.Name).Select(static same => (same.Key, same.Any(static link => link.State == LinkState.Up)));

    private int About(string name, Func<NodeStatus, int> answer)
    {
        if (status.Nodes.FirstOrDefault(node => node.Name == name) is { } found)
            return answer(found);
        error.WriteLine("Error. May be due to incorrect node name");
        return StatusExit.BadParameter;
    }

    private int Say(string word, string? sentence = null)
    {
        output.WriteLine(ForPeople ? sentence ?? word : word);
        return StatusExit.Yes;
    }

    private int Cannot(string what, string why, int exitCode)
    {
        error.WriteLine($"cl_status: ERROR: {what}\ncl_status: ERROR: REASON: {why}");
        return exitCode;
    }
}
