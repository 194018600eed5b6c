namespace Membership.Keeper.Balancing;

/// <summary>Assigns servers to the slots from which a scheduler picks. All given servers must have a positive weight.</summary>
/// <remarks>Directors of different releases must compute the same slots, or a failover between them would break connections.</remarks>
internal static class SlotTable
{
    public const int SlotCount = 1024;

    /// <summary>Weighted rendezvous hashing: a change of one server moves only slots to or from that server.</summary>
    public static PlannedServer[] FillByHash(IReadOnlyList<PlannedServer> servers)
    {
        var (owners, scores) = (new PlannedServer[SlotCount], new double[SlotCount]);
        foreach (var server in servers)
        {
            var seed = server.Settings.Name.Aggregate(0UL, static (hash, character) => Mix(hash + character));
            for (var slot = 0; slot < SlotCount; slot++)
            {
                var draw = ((Mix(seed + (ulong)slot) >> 16) + 0.5) / (1UL << 48);
                var score = -server.Weight / Math.Log(draw);
                if (score > scores[slot]) (owners[slot], scores[slot]) = (server, score);
            }
        }

        return owners;
    }

    /// <summary>Returns one round of weighted round robin, with each server's turns spread evenly. Large weights are scaled down.</summary>
    public static PlannedServer[] FillInTurns(IReadOnlyList<PlannedServer> servers)
    {
        var total = Math.Max(SlotCount, servers.Sum(static server => server.Weight));
        return
        [
            .. from server in servers
               let turns = Math.Max(1, server.Weight * SlotCount / total)
               from turn in Enumerable.Range(0, turns)
               orderby (turn + 0.5) / turns
               select server,
        ];
    }

    /// <summary>The finalizer of SplitMix64.</summary>
    private static ulong Mix(ulong value)
    {
        value = unchecked((value ^ (value >> 30)) * 0xBF58476D1CE4E5B9);
        value = unchecked((value ^ (value >> 27)) * 0x94D049BB133111EB);
        return value ^ (value >> 31);
    }
}
