using Membership.Distribution;
using Membership.Failover;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Virtual;

/// <summary>Checks the safety of the managed configuration: I71 and I72.</summary>
internal sealed class ApplyChecker(SimulatedCluster world)
{
    private readonly Dictionary<ulong, string> _committed = [];
    private readonly Dictionary<string, (SimulatedHost Host, int Generation, DesiredVersion Version)> _awaited = [];
    private readonly HashSet<string> _refused = [];
    private readonly (ulong Desired, int Voters, int Resources)[] _reached = new (ulong, int, int)[world.Hosts.Count];
    private readonly List<(SimulatedHost Host, LogPosition Position, int Stamp)> _activations = [];
    private readonly FailoverState?[] _checkedResources = new FailoverState?[world.Hosts.Count];

    /// <summary>The highest version that any node has committed.</summary>
    public DesiredVersion? Newest { get; private set; }

    public List<ApplyResult> Results { get; } = [];

    /// <summary>True if both partitions can be quorate, so that a merge may adopt the voters of a node that is behind.</summary>
    public bool MayAdoptOlderVoters { get; set; }

    public bool AwaitsResult(SimulatedHost host) =>
        _awaited.Values.Any(apply => apply.Host == host && apply.Generation == host.DaemonGeneration);

    /// <summary>A daemon starts with the resources of the table on its disk, which may lack the last activation.</summary>
    public void OnDaemonStarting(SimulatedHost host)
    {
        _activations.RemoveAll(each => each.Host == host && each.Position.IsAfter(host.TablesOnDisk?.Position ?? default));
        _reached[host.NodeIndex].Resources = _activations.FindLast(each => each.Host == host).Stamp;
    }

    public void OnApplyBegan(SimulatedHost host, DesiredVersion version) =>
        _awaited.Add(version.Digest, (host, host.DaemonGeneration, version));

    /// <summary>A dry run, and a bundle that the members' findings forbid, must never be committed.</summary>
    public void ForbidCommit(string digest) => _refused.Add(digest);

    public void OnApplyDone(SimulatedHost host, ApplyResult result)
    {
        world.WriteTraceLine(host, $"apply of {result.Digest[..8]}: {result.Outcome} {result.Reason}");
        if (!_awaited.Remove(result.Digest, out var apply)) throw Violation("I71", host, "reports a second result for one apply");
        Results.Add(result);
        if (result.Outcome == ApplyOutcome.Committed) RecordCommit(host, apply.Version);
        if (result.Outcome is not (ApplyOutcome.Refused or ApplyOutcome.Conflict)) return;
        if (_committed.ContainsValue(result.Digest)) throw Violation("I71", host, $"reports a committed bundle as {result.Outcome}");
        _refused.Add(result.Digest);
    }

    public void OnFileWritten(SimulatedHost host, DesiredVersion? previous, DesiredVersion next)
    {
        if (_committed.GetValueOrDefault(next.Version) != next.Digest) throw Violation("I71", host, "installs an uncommitted bundle");
        if (next.Version < previous?.Version) throw Violation("I72", host, $"installs version {next.Version} over {previous.Version}");
    }

    /// <summary>Checks a node after each of its inputs.</summary>
    public void Check(SimulatedHost host, MembershipNode node)
    {
        if (node.Distribution.Desired is { } desired) RecordCommit(host, desired);
        if (node.Quorum is not { IsQuorate: true, IsSynchronizing: false }) return;
        CheckVotingConfiguration(host, node);
        CheckResources(host, node.Resources);
    }

    private static InvariantViolationException Violation(string id, SimulatedHost host, string text) => new(id, $"node {host.Id} {text}");

    // A node that crashed before it stored a commit has the change pending again, so pending changes count.
    private void CheckVotingConfiguration(SimulatedHost host, MembershipNode node)
    {
        ref var reached = ref _reached[host.NodeIndex];
        if ((node.Distribution.NewestDesired?.Version ?? 0) < reached.Desired)
            throw Violation("I71", host, $"is quorate but has lost version {reached.Desired}");
        reached.Desired = Math.Max(reached.Desired, node.Distribution.Desired?.Version ?? 0);

        var stamp = VirtualBundle.ReadStamp(node.Configuration.Active.Options);
        if (MayAdoptOlderVoters && _reached.Any(other => other.Voters == stamp)) reached.Voters = stamp;
        if (stamp < reached.Voters && !node.Configuration.Upcoming.Any(next => VirtualBundle.ReadStamp(next.Options) > stamp))
            throw Violation("I72", host, $"went back from the voters of version {reached.Voters} to those of {stamp}");
        reached.Voters = Math.Max(reached.Voters, stamp);
    }

    private void CheckResources(SimulatedHost host, FailoverState state)
    {
        if (ReferenceEquals(state, _checkedResources[host.NodeIndex]) || !state.IsPrimary || state.Resources.Count == 0) return;
        var isNewView = state.Position.Era != _checkedResources[host.NodeIndex]?.Position.Era;
        _checkedResources[host.NodeIndex] = state;
        ref var reached = ref _reached[host.NodeIndex].Resources;
        var stamp = VirtualBundle.ReadStamp(state.Resources.Select(static resource => resource.Spec));
        if (stamp != reached) _activations.Add((host, state.Position, stamp));

        // A new view may adopt the table of a node that is behind. Older resources from any other source come from a superseded file.
        if (stamp < reached && !(isNewView && _reached.Any(other => other.Resources == stamp)))
            throw Violation("I72", host, $"went back from the resources of version {reached} to those of {stamp}");
        reached = stamp;
    }

    private void RecordCommit(SimulatedHost host, DesiredVersion version)
    {
        if (!_committed.TryAdd(version.Version, version.Digest))
        {
            if (_committed[version.Version] == version.Digest) return;
            throw Violation("I71", host, $"commits a second bundle as version {version.Version}");
        }

        world.WriteTraceLine(host, $"commits {version.Digest[..8]} as version {version.Version}");
        if (_refused.Contains(version.Digest)) throw Violation("I71", host, $"commits version {version.Version}, which was refused");
        if (version.Version > (Newest?.Version ?? 0)) Newest = version;
    }
}
