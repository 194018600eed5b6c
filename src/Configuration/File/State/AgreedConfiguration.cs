using Membership.Links;
using Membership.Quorum;

namespace Membership.Configuration;

/// <summary>The nodes, votes, quorum and timing settings that the members have committed.</summary>
/// <param name="Text">The settings as the quorum core stores them.</param>
/// <param name="LocalQuorum">The source of the witness's credentials in <paramref name="Settings"/>.</param>
/// <param name="Settings">The committed settings, completed from the file with which the daemon has started.</param>
public sealed record AgreedConfiguration(string Text, QuorumConfiguration LocalQuorum, ClusterConfiguration Settings)
{
    /// <summary>The nodes of the configurations that are about to be committed.</summary>
    public IReadOnlyList<NodeConfiguration> UpcomingNodes { get; private init; } = [];

    /// <summary>The nodes that the running ring must be able to reach, whether or not they are in <see cref="Settings"/>.</summary>
    public IReadOnlyList<NodeId> RequiredNodes { get; init; } = [];

    /// <summary>Parses the quorum core's texts. Every view repeats them, so an equal text in the facts is not parsed again.</summary>
    /// <param name="error">The reason if the result is null.</param>
    public static AgreedConfiguration? Parse(ConfigurationFacts facts, VoterSet active, IEnumerable<VoterSet?> upcoming, out string error)
    {
        error = "";
        var (local, text) = (facts.Started with { Quorum = facts.LocalQuorum }, active.ClusterConfigurationText);
        var settings = facts.Agreed is { } known && known.Text == text && ReferenceEquals(known.LocalQuorum, local.Quorum)
            ? known.Settings
            : CanonicalConfigurationParser.Parse(local, text, out error);
        return settings is null ? null : new AgreedConfiguration(text, local.Quorum, settings)
        {
            UpcomingNodes =
            [
                .. upcoming.OfType<VoterSet>()
                    .SelectMany(voters => CanonicalConfigurationParser.Parse(local, voters.ClusterConfigurationText, out _)?.Nodes ?? []),
            ],
        };
    }
}
