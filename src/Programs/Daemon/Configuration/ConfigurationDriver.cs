using System.Diagnostics.CodeAnalysis;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Configuration;

/// <summary>Owns the daemon's <see cref="ConfigurationState"/>: passes each new fact to the resolver, and publishes the result.</summary>
/// <remarks>The state changes only on the ring thread, and may be read on any thread.</remarks>
internal sealed class ConfigurationDriver
{
    private volatile ConfigurationState _state;
    private volatile Tuple<ConfigurationState, ConfigurationState>? _inspected;   // a state, and that state with the facts of the disk

    /// <summary>Publishes the configuration to start with.</summary>
    /// <param name="facts">The file that the daemon starts with, and the local node in it.</param>
    /// <param name="record">The persisted quorum record; null on the first start.</param>
    public ConfigurationDriver(ConfigurationFiles files, ConfigurationFacts facts, QuorumRecord? record, CurrentConfiguration current)
    {
        (Files, Current) = (files, current);
        if (record?.Voting.VoterSet is { ClusterConfigurationText.Length: > 0 } voters)
        {
            var pending = record.Pending.Select(static voting => voting.VoterSet);
            facts = facts with { Agreed = AgreedConfiguration.Parse(facts, voters, pending, out var error) };
            RecordError = error;
        }

        Publish(ConfigurationResolver.Resolve(facts, null));
    }

    public ConfigurationFiles Files { get; }

    /// <summary>Holds the active configuration for the modules that need nothing else.</summary>
    public CurrentConfiguration Current { get; }

    /// <summary>The reason that the configuration in the quorum record could not be parsed; empty if it could.</summary>
    public string RecordError { get; } = "";

    public ConfigurationFacts Facts => _state.Facts;

    /// <inheritdoc cref="ConfigurationState.Offered"/>
    public ClusterConfiguration Offered => _state.Offered;

    /// <summary>Returns the complete state. Reads the disk, so the ring thread must not call it.</summary>
    public ConfigurationState Inspect()
    {
        var (disk, state) = (Files.Inspect(), _state);
        // The problem list asks often, and in a large cluster the comparisons take milliseconds.
        if (_inspected is not { } last || !ReferenceEquals(last.Item1, state) || last.Item2.Facts.Disk != disk)
            _inspected = last = new(state, ConfigurationResolver.Resolve(state.Facts with { Disk = disk }, state));
        return last.Item2;
    }

    /// <inheritdoc cref="ConfigurationState.ListDifferences"/>
    public IEnumerable<V1.ConfigurationDifference> ListDifferences(ClusterConfiguration file) => _state.ListDifferences(file);

    /// <summary>Adopts the local settings of a reloaded file, and announces the file or its problem to the cluster.</summary>
    public void Offer(RingLoop loop, ConfigurationResult result, string problem)
    {
        var file = result.Configuration;
        if (file is not null)
        {
            Publish(ConfigurationResolver.Resolve(Facts.WithLoaded(file), _state));
            loop.Node.OnPowerPlan(loop.Now, _state.Active.CreateFencingPlan(Facts.Self.Id), loop);
        }

        loop.Node.OnFileRead(loop.Now, file?.VoterSet, ConfidentialText.Mark(problem), file?.Resources, loop, result.Origin);
    }

    /// <summary>Adopts the fence devices and watchdogs of a file ahead of its load.</summary>
    public void PrepareKeeper(ClusterConfiguration file) =>
        Publish(ConfigurationResolver.Resolve(Facts with { KeeperFile = file }, _state));

    /// <summary>Adopts the settings that the members have committed.</summary>
    public void Follow(RingLoop loop, AgreedConfiguration agreed, IReadOnlyList<ClusterKey> keys)
    {
        var next = ConfigurationResolver.Resolve(Facts with { Agreed = agreed with { RequiredNodes = loop.Node.RequiredNodes } }, _state);
        if (next.ChangesRing) loop.Reconfigure(next.Active, keys, () => Publish(next));
        else Publish(next);
    }

    [MemberNotNull(nameof(_state))]
    private void Publish(ConfigurationState state)
    {
        _state = state;
        Current.Value = state.Active;
    }
}
