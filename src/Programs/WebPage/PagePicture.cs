using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.V1;

namespace Membership.Web;

/// <summary>The state of the cluster for the page. It has no durations, so that of an idle cluster does not change.</summary>
/// <param name="Asked">The node whose view this is.</param>
/// <param name="Next">The impact of the next failure.</param>
internal sealed record PagePicture(
    string Cluster, string Asked, string Version, string State, string Next, PageQuorum Quorum, IEnumerable<PageNode> Nodes,
    IEnumerable<PageResource> Services, IEnumerable<PageProblem> Problems, IEnumerable<string> DownServices)
{
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public PageWitness? Witness { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IEnumerable<PageBalancer>? Balancers { get; init; }

    /// <summary>In the demo, the id of the node whose view this is.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public uint? Via { get; init; }

    /// <summary>In the demo, all sides of a network partition.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IEnumerable<PagePartition>? Partitions { get; init; }
}

/// <summary>Shows that the daemon responds.</summary>
/// <param name="SinceMs">How long each node has been in its state, by name.</param>
/// <param name="Digest">Identifies the current <see cref="PagePicture"/>.</param>
internal sealed record PageHeartbeat(long Now, Dictionary<string, long> SinceMs, string Digest);

internal sealed record PageQuorum(bool Quorate, ulong Votes, ulong Needed, ulong Expected, string Reason);

internal sealed record PageWitness(string Address, ulong Votes, bool Connected, bool Granted, string Reason);

internal sealed record PageProblem(
    string Id, string Level, string Text, string Next, string Command, string On, IEnumerable<PageRemedy> Remedies)
{
    public static PageProblem From(Problem problem)
    {
        var level = problem.Level.ToString().ToLowerInvariant();
        return problem.Outlook is { } outlook
            ? new(
                problem.Id, level, problem.Text, outlook.Text.Length > 0 ? $"{outlook.Text}." : "", "", "",
                outlook.Remedies.Select(static remedy => new PageRemedy(remedy.Text, remedy.Command, remedy.On)))
            : new(problem.Id, level, problem.Text, problem.Next, problem.Command, problem.On, []);
    }
}

internal sealed record PageRemedy(string Text, string Command, string On);

internal sealed record PagePartition(uint Via, IEnumerable<uint> Members, bool Quorate, ulong Votes, ulong Needed)
{
    public static PagePartition From(GetStatusResponse status) => new(
        status.Node, status.Nodes.Where(static node => node.State == NodeState.Member).Select(static node => node.Node), status.Quorate,
        status.Votes, status.VotesNeeded);
}

/// <param name="Links">The state of each link, by name.</param>
internal sealed record PageNode(
    uint Id, string Name, ulong Votes, string State, string Absence, bool Standby, bool ConfirmedDown, Dictionary<string, string> Links,
    IEnumerable<string> Addresses)
{
    public static PageNode From(NodeStatus node, ResourceNode? resourceNode, bool showsReasons) => new(
        node.Node, node.Name, node.Votes,
        node.State switch { NodeState.Member => "member", NodeState.HeldOut => "held-out", _ => "unreachable" }, node.Absence,
        resourceNode?.Standby ?? false, resourceNode?.ConfirmedDown ?? false,
        node.Links.ToDictionary(
            static link => link.Name,
            static link => link.State switch { LinkState.Up => "up", LinkState.OneWay => "one-way", _ => "down" }),
        showsReasons ? node.Addresses : []);
}

/// <param name="Outlook">One of serving, idle, until and needs. Empty if the daemon reports none.</param>
internal sealed record PageResource(
    string Name, string Type, string State, uint Owner, string With, string CopyOf, bool Stopped, bool Held, bool NeedsOperator,
    string Reason, string Address, IEnumerable<PageNotReady> NotReady, PageCopy? Copy, string Outlook)
{
    public static PageResource From(ResourceStatus resource, bool showsReasons) => new(
        resource.Name, resource.Type, resource.State.ToString().ToLowerInvariant(), resource.Owner, resource.With, resource.CopyOf,
        resource.Stopped, resource.Held, resource.NeedsOperator, showsReasons ? resource.Reason : "", showsReasons ? resource.Address : "",
        resource.NotReady.Select(node => new PageNotReady(node.Node, node.Code, showsReasons ? node.Reason : "")),
        resource.Copy is { } copy ? PageCopy.From(resource.CopyOf, copy) : null,
        resource.Outlook?.Kind.ToString().ToLowerInvariant() ?? "");
}

internal sealed record PageNotReady(uint Node, string Code, string Reason);

internal sealed record PageCopy(
    string Of, uint Node, string Role, string SyncState, ulong? LagBytes, uint? Progress, ulong? ReplayLagBytes, string Position,
    bool PendingRestart)
{
    public static PageCopy From(string resource, CopyStatus copy) => new(
        resource, copy.Node, copy.Role switch { CopyRole.Primary => "primary", CopyRole.Secondary => "secondary", _ => "" },
        copy.SyncState == CopySyncState.Unspecified ? "" : JsonNamingPolicy.KebabCaseLower.ConvertName($"{copy.SyncState}"),
        copy.HasLagBytes ? copy.LagBytes : null, copy.HasProgress ? copy.Progress : null,
        copy.HasReplayLagBytes ? copy.ReplayLagBytes : null, copy.Position, copy.PendingRestart);
}

internal sealed record PageBalancer(string Name, string Address, IEnumerable<PageBalancedServer> Servers)
{
    public static PageBalancer From(ResourceStatus resource, bool showsReasons) => new(
        resource.Name, showsReasons ? resource.Balancer.Address : "",
        resource.Balancer.Servers.Select((server, index) => new PageBalancedServer(
            showsReasons ? server.Name : $"server {index + 1}",   // The address is a quotation from the configuration file.
            server.Fallback ? "fallback" : server.Mode.ToString().ToLowerInvariant(),
            server.Health switch { BalancerServerHealth.Up => "up", BalancerServerHealth.Down => "down", _ => "" },
            showsReasons ? server.Failure : "", server.Weight, resource.Balancer.Observed ? server.Connections : null)));
}

internal sealed record PageBalancedServer(string Name, string Mode, string Health, string Failure, uint Weight, uint? Connections);
