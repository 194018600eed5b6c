using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Configuration.Review;
using Membership.Daemon.Streams;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.WhatIf;

/// <summary>A proposed configuration file in a what-if scenario, with notes on the effects of applying it.</summary>
/// <param name="Configuration">The parsed configuration.</param>
/// <param name="Notes">Messages for the operator about what would change.</param>
internal sealed record ProposedConfiguration(ClusterConfiguration Configuration, IReadOnlyList<string> Notes)
{
    /// <summary>
    /// Parses and validates a file as a starting daemon would. The programs and certificates that it refers to are not checked, because
    /// they are on the nodes.
    /// </summary>
    /// <param name="file">The file from the request.</param>
    /// <param name="activeConfiguration">The active configuration.</param>
    /// <param name="members">The nodes that are members in the scenario.</param>
    /// <exception cref="RpcException">The file has errors.</exception>
    public static ProposedConfiguration Parse(
        Proto.SupposedFile file, ClusterConfiguration activeConfiguration, IReadOnlyCollection<NodeId> members)
    {
        // Parse it as if it replaced the active file at the same path.
        var read = ConfigurationReader.Read(activeConfiguration.FilePath, file.Yaml.Span, self: null);
        if (read.Configuration is not { } configuration)
            throw ApiErrors.InvalidArgument(
                "FILE_MISTAKES", string.Join('\n', read.Errors.Select(error => error with { File = file.Name })));
        var (restarts, reloads) = Split(ConfigurationDifferences.Compare(activeConfiguration, configuration), difference =>
            difference.NeedsRestart || ConfigurationKeys.FindScope(difference.What) == KeyScope.FullRestart);
        List<string> notes = [];
        if (reloads.Count > 0) notes.Add($"Changes for all nodes: {ConfigurationDifferences.FormatMarked(reloads)}.");
        if (restarts.Count > 0) notes.Add($"Changes that need a restart: {ConfigurationDifferences.FormatMarked(restarts)}.");
        if (QuorumImpact.WarnOfAbsentVoters(configuration, [.. activeConfiguration.Nodes.Select(static node => node.Id)], members)
            is { Length: > 0 } caution)
            notes.Add(caution);
        return new ProposedConfiguration(configuration, notes);
    }

    private static (List<T> Yes, List<T> No) Split<T>(IEnumerable<T> all, Func<T, bool> predicate)
    {
        var groups = all.ToLookup(predicate);
        return ([.. groups[true]], [.. groups[false]]);
    }
}
