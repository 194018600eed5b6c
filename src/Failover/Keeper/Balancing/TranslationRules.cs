namespace Membership.Keeper.Balancing;

/// <summary>The chains that replace the virtual IP with a server's address: for NAT, for local servers and for local clients.</summary>
/// <remarks>
/// The kernel translates a destination only before routing and in the output hook, but a packet must first pass the host's input
/// rules. So the input hook sends a copy of a connection's first packet to the virtual IP, and that copy is translated on output.
/// </remarks>
internal sealed class TranslationRules(RuleTerms terms, RuleText text, IReadOnlyList<PlannedServer> plan)
{
    public const string OutputChain = "outgoing";
    public const int NatPriority = -110;

    private readonly BalancerSettings _settings = terms.Settings;

    /// <summary>The kernel translates known connections only while there is a NAT chain and a rule that needs tracking.</summary>
    public static void KeepConnections(RuleText text)
    {
        text.AddHook("translate", "nat", "prerouting", NatPriority);
        text.AddChain("tracking", "ct state new accept");
    }

    /// <param name="choose">The statement that marks a packet with its server.</param>
    public void AddForDirector(string choose)
    {
        // A copy is untracked. Giving it a zone, even the default one, makes the kernel track it.
        text.AddHook("track", "filter", "output", -310, $"{terms.Service} oif lo ct state untracked ct zone set 0");
        var local = _settings.IsNat ? null : terms.Dispatch("nat", plan.Where(static server => server.IsLocal));
        AddOutput(local, choose, terms.IfMarked("", plan.Where(server => _settings.IsNat && server.KeepsClients), terms.RememberClient()));
    }

    /// <summary>
    /// Accepts the packets that the director sends to this node, without the virtual IP and so without answering ARP for it.
    /// </summary>
    /// <param name="hasDirector">Without one, packets come from clients that still take this node for the director.</param>
    public void AddForServer(ServerSettings own, bool hasDirector)
    {
        text.AddHook("translate", "nat", "prerouting", NatPriority, $"{terms.Service} fib daddr type != local goto serve");
        List<string> handover = [];
        if (!hasDirector)
        {
            // This server would reset the connections of the others. A new one would break as soon as a director schedules it.
            // The kernel ends the refusal of new connections, because the keeper may exit before it learns of the next director.
            text.AddExpiringSet("handover", $"{terms.Family} daddr", $"{_settings.Address} timeout 5s");
            handover.Add($"{terms.Family} daddr @handover drop");
            if (_settings.IsTcp) handover.Add("tcp flags & (syn | ack) != syn drop");
        }

        var (arrived, admitted) = (RuleTerms.GetArrivedCounter(RulePurpose.Server), RuleTerms.GetAdmittedCounter(RulePurpose.Server));
        text.AddChain("serve", [.. handover, $"{text.AddCounter(arrived)} dnat to {own.Address}"]);
        text.AddHook(
            "admitted", "filter", "input", RuleTerms.AdmittedPriority,
            $"ct state new iif != lo ct original {terms.Family} daddr {_settings.Address} {terms.Protocol} dport {terms.Ports} "
            + text.AddCounter(admitted));
    }

    /// <summary>A server would drop its own packets if the director sent them back, so its clients go straight to the servers.</summary>
    public void AddForOwnClients() => AddOutput("jump by_hash");

    private void AddOutput(params IEnumerable<string?> choice)
    {
        text.AddHook(OutputChain, "nat", "output", NatPriority, $"{terms.Service} goto choose");
        text.AddChain("choose", [.. choice, terms.Dispatch("nat", plan)]);
        foreach (var server in plan)
        {
            var target = server.IsDirector ? server.Settings with { Address = _settings.Address } : server.Settings;
            text.AddChain($"nat_{server.Id}", $"meta mark set 0 meta l4proto {terms.Protocol} dnat to {target.Name}");
        }

        AddSourceTranslation();
    }

    /// <summary>The source of a local client may be the virtual IP, to which a server cannot reply.</summary>
    private void AddSourceTranslation()
    {
        var ports = _settings.ListServersAndFallback().Select(static each => each.Port).Distinct()
            .Select(port => port is null ? terms.Ports : $"{port}");
        var isTranslated = $"oif != lo ct status dnat ct original {terms.Family} daddr {_settings.Address}";
        text.AddHook("leaving", "nat", "postrouting", 90, $"{isTranslated} goto by_port");
        text.AddChain("by_port", ports.Select(each => $"{terms.Protocol} dport {each} goto by_source"));
        text.AddChain("by_source",
        [
            "fib saddr type local masquerade",
            .. _settings.SourceNat is [] ? ["masquerade"] : _settings.SourceNat?.Select(each => $"{terms.Client} {each} masquerade") ?? [],
        ]);
    }
}
