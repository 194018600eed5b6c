namespace Membership.Keeper.Balancing;

/// <summary>Assigns servers to the slots from which a scheduler picks. All given servers must have a positive weight.</summary>
/// <remarks>Directors of different releases must compute the same slots, or a failover between them would break connections.</remarks>
internal static class SlotTable
{
    /// <summary>Gives each server at least 16 slots on average.</summary>
    public static int GetSlotCount(int configuredServers) => configuredServers <= 64 ? 1024 : 16_384;

    public static ulong Hash(string name) => name.Aggregate(0UL, static (hash, character) => Mix(hash + character));

    /// <summary>Weighted rendezvous hashing: a change of one server moves only slots to or from that server.</summary>
    public static PlannedServer[] FillByHash(IReadOnlyList<PlannedServer> servers, int slotCount)
    {
        var (owners, scores) = (new PlannedServer[slotCount], new double[slotCount]);
        foreach (var server in servers)
        {
            var seed = Hash(server.Settings.Name);
            for (var slot = 0; slot < slotCount; slot++)
            {
                var draw = ((Mix(seed + (ulong)slot) >> 16) + 0.5) / (1UL << 48);
                if (2 * server.Weight < scores[slot] * (1 - draw)) continue;   // It cannot win, because -log(draw) > 1 - draw.
                var score = -server.Weight / Math.Log(draw);
                if (score > scores[slot]) (owners[slot], scores[slot]) = (server, score);
            }
        }

        return owners;
    }

    /// <summary>Returns one round of weighted round robin, with each server's turns spread evenly. Large weights are scaled down.</summary>
    public static PlannedServer[] FillInTurns(IReadOnlyList<PlannedServer> servers, int slotCount)
    {
        var total = Math.Max(slotCount, servers.Sum(static server => server.Weight));
        return
        [
            .. from server in servers
               let turns = Math.Max(1, (int)((long)server.Weight * slotCount / total))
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
