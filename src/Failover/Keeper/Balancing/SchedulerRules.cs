using static Membership.Keeper.Balancing.RuleTerms;

namespace Membership.Keeper.Balancing;

/// <summary>The chains that choose a server. They put its mark on the packet and return.</summary>
internal sealed class SchedulerRules(RuleTerms terms, RuleText text, IReadOnlyList<PlannedServer> plan)
{
    private readonly BalancerSettings _settings = terms.Settings;
    private readonly List<PlannedServer> _serving = [.. plan.Where(static server => server.Weight > 0)];

    /// <summary>Adds <c>schedule</c> for new connections, and <c>recover</c> for unknown packets of existing ones.</summary>
    public void AddSchedule(int? journalGroup)
    {
        List<string?> findClient = [];
        if (_settings.PersistenceMs is not null)
        {
            text.AddMap(ClientsMap, terms.Client);
            findClient.Add(terms.IfMarked(Find(ClientsMap, terms.Client), plan.Where(static server => server.KeepsClients), "return"));
            findClient.Add(Forget(ClientsMap, terms.Client));
        }

        text.AddChain("schedule", [.. findClient, TakeTurn(journalGroup), "goto by_hash"]);
        if (_settings is { IsNat: false, IsTcp: true }) text.AddChain("recover", [.. findClient, "goto by_hash"]);
    }

    public void AddHash()
    {
        // Persistence hashes only the client's address, so that the next director chooses the same server.
        var isBySource = _settings.Scheduler == "source" || _settings.PersistenceMs is not null;
        var key = isBySource ? terms.Client : $"{terms.Client} . {terms.Protocol} sport";
        var slotCount = SlotTable.GetSlotCount(_settings.Servers.Count);
        text.AddChain("by_hash", _serving switch
        {
            [] => _settings.IsTcp ? "meta l4proto tcp reject with tcp reset" : "reject",
            [var only] => $"meta mark set {terms.GetMark(only.Settings)}",
            _ => $"meta mark set jhash {key} mod {slotCount} seed 0x5eed {FormatMap(SlotTable.FillByHash(_serving, slotCount))}",
        });
    }

    /// <summary>A turn is taken only if it can be remembered. Otherwise the rule ends, and the hash decides.</summary>
    private string? TakeTurn(int? journalGroup)
    {
        if (_settings.Scheduler != "round-robin" || _serving.Count < 2) return null;
        var turns = SlotTable.FillInTurns(_serving, SlotTable.GetSlotCount(_settings.Servers.Count));
        var remember = _settings.PersistenceMs is not null ? terms.RememberClient()
            : _settings.IsNat ? ""
            : terms.RememberFlow();
        var log = journalGroup is { } group ? $" log group {group}" : "";
        return $"meta mark set numgen inc mod {turns.Length} {FormatMap(turns)} {remember}{log} return";
    }

    private string FormatMap(PlannedServer[] slots)
    {
        var marks = _serving.ToDictionary(static server => server, server => terms.GetMark(server.Settings));
        return $"map {FormatSet(slots.Select((server, slot) => $"{slot} : {marks[server]}"))}";
    }
}
