using System.Collections.Concurrent;
using Membership.Configuration;
using Membership.Daemon.Configuration.Install;
using Membership.Daemon.Views;
using Membership.Daemon.Witness.Client;
using Membership.Links;
using Membership.Quorum;
using Membership.Settings;
using Proto = Membership.V1;

namespace Membership.Daemon.Configuration.Review;

/// <summary>The result of a <see cref="BundleReview"/>.</summary>
internal abstract record ReviewResult
{
    private ReviewResult()
    {
    }

    public sealed record Refused(string Reason) : ReviewResult;

    /// <param name="Changes">The differences from the running settings.</param>
    public sealed record Accepted(ClusterConfiguration File, Proto.ReloadResponse Changes, NodeChangeRules Nodes, StartForecast Starts)
        : ReviewResult
    {
        /// <summary>The warnings of <c>config check</c> about the whole file.</summary>
        public IReadOnlyList<ConfigurationWarning> Warnings { get; init; } = [];
    }
}

/// <summary>Decides whether this node accepts a proposed version of the configuration. Changes nothing.</summary>
internal sealed class BundleReview(DaemonContext node, ManagedDirectory directory, ConfigurationReloader reload, BundleStore store)
{
    private readonly ConcurrentDictionary<string, IReadOnlyList<NodeConfiguration>> _nodesByDigest = [];

    /// <summary>Checks the content as this node's own file.</summary>
    public async Task<ReviewResult> ReviewAsync(BundleContent content, CancellationToken cancellationToken)
    {
        var result = await ConfigurationCheck.CheckAsync(directory.ConfigurationFile, content.File, null);
        if (result.Configuration is not { } file) return new ReviewResult.Refused(string.Join('\n', result.Errors));
        var (state, members) = await node.Host.QueryAsync(
            static ring => (ring.Node.Resources, ring.Node.View?.Members.Select(static member => member.Node).ToList() ?? []),
            cancellationToken);
        var nodes = new NodeChangeRules(node.CurrentConfiguration.Value, file, state, members);
        var (_, changes) = await reload.CompareAsync(() => result, cancellationToken);
        var refusal = changes.Mistakes.FirstOrDefault()?.Message
            ?? CheckManualSettings(changes)
            ?? CheckSecretNames(file, content)
            ?? CheckAbsentNodes(file)
            ?? nodes.CheckReusedIds(id => ListFormerNodes().FirstOrDefault(each => each.Id == id))
            ?? NextStartReview.FindRefusal(file, node.Identity.Self, reload.Offered)
            ?? await CheckQuorumAsync(file, cancellationToken)
            ?? await CheckPrerequisitesAsync(result, content)
            ?? await WitnessTrial.FindRefusalAsync(
                file, node.CurrentConfiguration.Value, node.Identity.Self, node.Identity.Incarnation, reload.Keys, cancellationToken);
        if (refusal is not null) return new ReviewResult.Refused(refusal);
        var starts = new StartForecast(state, file.Resources, members.FindAll(member => file.FindNode(member) is not null));
        return new ReviewResult.Accepted(file, changes, nodes, starts) { Warnings = result.Warnings };
    }

    /// <summary>Returns the warnings that an accepted file adds, except those that its cautions already have.</summary>
    /// <param name="secrets">The names of the secret files that arrive with the change, and so are not missing.</param>
    public async Task<IEnumerable<string>> ListAddedWarningsAsync(
        ReviewResult.Accepted accepted, byte[] previous, IEnumerable<string> secrets)
    {
        var arriving = secrets.Select(name => Path.Join(directory.Location, name)).ToList();
        return
            from warning in await AddedWarnings.ListAsync(previous, new ConfigurationResult(accepted.File, [], accepted.Warnings))
            where !accepted.Changes.Caution.Contains(warning.Text, StringComparison.Ordinal)
                && !arriving.Exists(path => path == warning.MissingSecret)
            select warning.ToString();
    }

    /// <summary>Returns the highest id of a configured node, of a node in a stored version, and of an absent node that matters.</summary>
    public async Task<NodeId> FindHighestNodeIdAsync(CancellationToken cancellationToken)
    {
        var state = await node.Host.QueryAsync(static ring => ring.Node.Resources, cancellationToken);
        return node.CurrentConfiguration.Value.Nodes.Concat(ListFormerNodes()).Select(static each => each.Id)
            .Concat(state.Awaited.Select(static absence => absence.Node)).Concat(state.ConfirmedDown).Max();
    }

    /// <summary>Returns the nodes of the stored versions, newest version first.</summary>
    private IEnumerable<NodeConfiguration> ListFormerNodes() => store.ListVersions().SelectMany(version => _nodesByDigest.GetOrAdd(
        version.Digest,
        digest => store.LoadContent(digest) is { } content
            ? ConfigurationReader.Read(directory.ConfigurationFile, content.File, null).Configuration?.Nodes ?? []
            : []));

    private static string? CheckManualSettings(Proto.ReloadResponse changes) =>
        ApplyAdvice.ForManualSettings(changes.Differences) is { } advice
            ? $"a setting cannot be changed from one node, because a node that restarts or is absent could not join again; {advice}."
            : null;

    private static string? CheckSecretNames(ClusterConfiguration file, BundleContent content) =>
        content.Secrets.Keys.Except(BundledSecrets.ListNames(file)).FirstOrDefault() is { } name
            ? $"the secret file {Printable.Quote(name)} cannot be installed, because that name is a symbolic link or reserved here."
            : null;

    /// <summary>
    /// Refuses new addresses while a voter is absent. A node gets the new file only inside the ring, and joins the ring only if it reaches
    /// every member, so it could never catch up.
    /// </summary>
    private string? CheckAbsentNodes(ClusterConfiguration file)
    {
        var active = node.CurrentConfiguration.Value;
        return (
            from member in node.QuorumHistory.Current?.State.Members ?? []
            where !member.IsPresent && file.FindNode(member.Node)?.Votes > 0
            let absent = node.CurrentConfiguration.GetDisplayName(member.Node)
            from other in file.Nodes
            where other.Id != member.Node && active.FindNode(other.Id)?.Links.SequenceEqual(other.Links) != true
            select $"{absent} is absent, and could not rejoin without knowing the address of {other.Name}. "
                + $"First start {absent}, or remove it with mbr node remove {absent}.").FirstOrDefault();
    }

    private async Task<string?> CheckQuorumAsync(ClusterConfiguration file, CancellationToken cancellationToken)
    {
        var voters = file.VoterSet;
        var decision = await node.Host.QueryAsync(
            ring => QuorumRule.Decide(ring.Node.LastQuorumDecisionInput.WithVoterSet(voters)), cancellationToken);
        return decision.IsQuorate
            ? null
            : $"the running nodes would not have quorum under this configuration: {node.QuorumFormatter.Format(decision.Explanation)}.";
    }

    // An item that the present configuration also lacks must not block unrelated changes.
    private async Task<string?> CheckPrerequisitesAsync(ConfigurationResult proposed, BundleContent content)
    {
        var missing = await HostPrerequisites.ListMissingAsync(proposed, node.LocalNodeId, content.Secrets.Keys);
        if (missing.Count == 0) return null;
        var present = await ConfigurationCheck.CheckAsync(directory.ConfigurationFile, reload.Offered.FileContent, null);
        return missing.Except(await HostPrerequisites.ListMissingAsync(present, node.LocalNodeId, [])).FirstOrDefault();
    }
}
