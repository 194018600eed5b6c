namespace Membership.ActivitySearch;

/// <summary>Hashes a world, without its budget, so that worlds with the same futures merge.</summary>
/// <remarks>
/// Eras, positions and incarnations enter only by the outcome of the comparisons that can be made with them, and grant numbers by their
/// rank. Where the nodes are interchangeable, the result is the lowest over all their permutations.
/// </remarks>
internal sealed class Fingerprint
{
    private static readonly int[][] Identity = [[0, 1, 2]];
    private static readonly int[][] PermutationsOfTwo = [[0, 1], [1, 0]];
    private static readonly int[][] PermutationsOfThree = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];

    private readonly List<ulong> _numbers = [];
    private readonly ulong[,] _relations = new ulong[3, 3];
    private readonly TableVersion[] _disks = new TableVersion[3];

    public ulong Compute(World world)
    {
        var (hosts, scenario) = (world.Hosts, world.Scenario);
        _numbers.Clear();
        for (var node = 0; node < hosts.Length; node++)
        {
            var host = hosts[node];
            var canEnd = world.Budget.CanReadDisk || host.HasDeparted || host.HasAnnouncedRestart;
            _disks[node] = canEnd && host.Disk is { } disk ? disk.Restored : host.TableVersion;
            if (!IsRetired(world, host)) CollectNumbers(host, _disks[node]);
        }

        for (var node = 0; node < hosts.Length; node++)
        {
            for (var other = 0; other < hosts.Length; other++) _relations[node, other] = Relate(world, node, other);
        }

        var isSymmetric = scenario.Mode is not (QuorumMode.TieBreaker or QuorumMode.LastManStanding)
            && scenario.Change is not (ConfigurationChange.AllowAllNodes or ConfigurationChange.RestrictToSecondNode);
        var lowest = ulong.MaxValue;
        foreach (var order in !isSymmetric ? Identity : hosts.Length == 2 ? PermutationsOfTwo : PermutationsOfThree)
        {
            Hash hash = default;
            hash.Add(world.IsReloaded, world.IsHoldInForce);
            hash.Add((ulong)world.Voters);
            for (var node = 0; node < hosts.Length; node++)
            {
                for (var other = 0; other < hosts.Length; other++) hash.Add(_relations[order[node], order[other]]);
            }

            lowest = Math.Min(lowest, hash.Value);
        }

        return lowest;
    }

    /// <summary>Returns true if a node will never be in a view again, so that only what runs there still matters.</summary>
    private static bool IsRetired(World world, Host host) => host.View == 0 && !world.Budget.Allows(Cost.View);

    private static ulong HashRetired(Host host)
    {
        Hash hash = default;
        hash.Add(((ulong)host.WriteOff << 16) | ((ulong)host.Copies[0] << 8) | (ulong)host.Copies[1]);
        hash.Add(host.IsOff, host.IsFrozen, host.ExtendedBy != 0);
        foreach (var holding in host.Holdings) hash.Add(holding.Exists, holding.Service == 0, holding.IsExclusive, holding.HasLeaseEnded);
        return hash.Value;
    }

    private void CollectNumbers(Host host, TableVersion disk)
    {
        foreach (var number in host.TableVersion.Summary.Numbers) Collect(number);
        foreach (var number in disk.Summary.Numbers) Collect(number);
        for (var index = 0; index < 2; index++)
        {
            Collect(host.Holdings[index].Number);
            foreach (var report in host.Outbox) Collect(report.Holdings[index].Number);
            for (var node = 0; node < 3; node++) Collect(host.TableVersion.Summary.Nodes[node].GrantNumbers[index]);
        }
    }

    private void Collect(ulong number)
    {
        if (number != 0 && !_numbers.Contains(number)) _numbers.Add(number);
    }

    private ulong Rank(ulong number)
    {
        var rank = 0UL;
        for (var i = 0; i < _numbers.Count && number != 0; i++) rank += _numbers[i] <= number ? 1UL : 0;
        return rank;
    }

    /// <summary>Hashes what one node knows about another, or everything about the node if both are the same.</summary>
    private ulong Relate(World world, int node, int other)
    {
        var (host, peer) = (world.Hosts[node], world.Hosts[other]);
        if (IsRetired(world, host)) return node == other ? HashRetired(host) : 0;
        var hasNextView = world.Budget.Allows(Cost.View);
        Hash hash = default;
        if (node == other) AddHost(ref hash, host, node);
        hash.Add(host.View.Has(other), host.Evidence?.Node == other);
        foreach (var version in (ReadOnlySpan<TableVersion>)[host.TableVersion, _disks[node]])
        {
            ref readonly var known = ref version.Summary.Nodes[other];
            var isSameRun = known.Keeper.Incarnation == peer.Incarnation && !IsRetired(world, peer);
            hash.Add(known.Facts.Value);
            hash.Add(isSameRun ? 1 + peer.Session - known.Keeper.Session : 0);
            hash.Add((Rank(known.GrantNumbers[0]) << 8) | Rank(known.GrantNumbers[1]));
            hash.Add(
                known.DepartedIncarnation == peer.Incarnation, known.RestartingIncarnation == peer.Incarnation,
                peer.ExtendedBy != 0 && known.RestartingIncarnation >= peer.ExtendedBy,
                peer.Evidence is { } evidence && version.Summary.Nodes[evidence.Node].AbsenceId == evidence.AbsenceId);
            if (hasNextView && node != other)
            {
                hash.Add(version.Summary.Numbers[1] >> 32 > known.SharedEra);
                hash.Add(
                    peer.TableVersion.Summary.ViewEra > known.SharedEra, _disks[other].Summary.ViewEra > known.SharedEra,
                    version.IsNewerThan(peer.TableVersion), version.IsNewerThan(_disks[other]));
            }

            if (node != other) continue;
            hash.Add(version.Summary.Facts);
            foreach (var number in version.Summary.Numbers) hash.Add(Rank(number));
        }

        if (peer.StalledDisk is null || !host.View.Has(other)) return hash.Value;
        var grantedAt = host.TableVersion.Summary.Nodes[node].GrantedAt;
        hash.Add(
            grantedAt[0].IsAfter(peer.StalledAt), grantedAt[1].IsAfter(peer.StalledAt),
            host.HasAnnouncedRestart && host.TableVersion.Table.Disks.LastAwaited.IsAfter(peer.StalledAt));
        return hash.Value;
    }

    private void AddHost(ref Hash hash, Host host, int node)
    {
        var nodes = host.TableVersion.Table.Nodes;
        ref readonly var own = ref host.TableVersion.Summary.Nodes[node];
        hash.Add(
            host.IsOff, host.IsTransitional, host.StalledDisk is null, host.IsLagging, host.HasDeparted, host.HasAnnouncedRestart,
            host.IsFrozen, host.Session > 0, host.Renews, host.ExtendedBy != 0, host.HasMissedView, host.SuspectsOther,
            host.View != 0 && nodes.IsClear, host.View != 0 && nodes.IsParted && !nodes.IsClear, host.Evidence?.Kind == WriteOff.Departed,
            host.LastOrdered != 0 && (host.LastOrdered == own.GrantNumbers[0] || host.LastOrdered == own.GrantNumbers[1]));
        hash.Add(((ulong)host.WriteOff << 16) | ((ulong)host.Copies[0] << 8) | (ulong)host.Copies[1]);
        AddHoldings(ref hash, host.Holdings);
        foreach (var report in host.Outbox)
        {
            hash.Add(((ulong)report.Kind << 32) | (report.Session == 0 ? 0 : 1 + host.Session - report.Session));
            AddHoldings(ref hash, report.Holdings);
        }

        if (host.Probe is not { } probe) return;
        hash.Add(
            probe.Instance == 0, probe.Service == 0, probe.IsActive, nodes.ViewBeganAt.IsAfter(probe.BeganAt),
            own.UnmanagedSince[probe.Instance].IsAfter(probe.BeganAt), own.NotProbedSince[probe.Instance].IsAfter(probe.BeganAt));
    }

    private void AddHoldings(ref Hash hash, Pair<Holding> holdings)
    {
        foreach (var holding in holdings)
        {
            hash.Add(Rank(holding.Number));
            if (holding.Exists) hash.Add(holding.Service == 0, holding.IsExclusive, holding.HasLeaseEnded);
        }
    }
}
