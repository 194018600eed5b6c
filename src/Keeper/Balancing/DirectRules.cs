using static Membership.Keeper.Balancing.RuleTerms;

namespace Membership.Keeper.Balancing;

/// <summary>The chains of direct routing. A packet is copied to its server once the host's input rules have accepted it.</summary>
internal sealed class DirectRules(RuleTerms terms, RuleText text, IReadOnlyList<PlannedServer> plan)
{
    private const string IsEnding = "tcp flags & (fin | rst) != 0";

    /// <summary>The most copies per second of the messages for path MTU discovery.</summary>
    private const int TooBigCopiesMax = 64_000;

    private readonly BalancerSettings _settings = terms.Settings;

    /// <param name="translates">Some connections go through <see cref="TranslationRules"/> instead.</param>
    public void Add(bool translates)
    {
        text.AddMap(OpenMap, terms.Flow);
        if (_settings.IsTcp) text.AddMap(ClosingMap, terms.Flow);
        AddEntry(translates);

        // The guard is removed together with the address, which can happen before these rules are.
        text.AddHook("not_local", "filter", "forward", -10, $"{terms.Service} drop");
        text.AddHook("admitted", "filter", "input", AdmittedPriority, $"{terms.Service} {(translates ? "iif != lo " : "")}goto service");
        List<string?> known = [terms.IfMarked(Find(OpenMap, terms.Flow), plan, "goto remember"), Forget(OpenMap, terms.Flow)];
        if (_settings.IsTcp) AddTcpService(known);
        else
        {
            text.AddChain("service", [.. known, "jump schedule", "goto remember"]);

            // Only the first fragment has ports. Any ct expression, even an unreachable one, makes the kernel reassemble datagrams.
            text.AddChain("reassemble", "ct state new accept");
        }

        AddRemember();
        text.AddChain("send", terms.Dispatch("to", plan));
        foreach (var server in plan) text.AddChain($"to_{server.Id}", Send(server));
    }

    private void AddEntry(bool translates)
    {
        // Connection tracking sees no replies, so it would call a FIN invalid, and most firewalls would drop it.
        var ending = $"{terms.Service} {IsEnding}";
        string[] untrack = !_settings.IsTcp ? []
            : !translates ? [$"{ending} notrack"]
            : [$"{ending} {Find(OpenMap, terms.Flow)} meta mark set 0 notrack",
                $"{ending} {Find(ClosingMap, terms.Flow)} meta mark set 0 notrack"];

        // Path MTU discovery: each server gets a copy, and ignores it unless the connection is its own.
        var remote = plan.Where(static each => each is { IsDirector: false, IsLocal: false }).ToList();
        var rate = Math.Min(1000, TooBigCopiesMax / Math.Max(1, remote.Count));
        var tooBig = _settings.IsIpv6 ? "icmpv6 type packet-too-big" : "icmp type destination-unreachable icmp code frag-needed";
        text.AddHook("entry", "filter", "prerouting", EntryPriority,
        [
            .. untrack,
            $"{tooBig} {terms.Family} daddr {_settings.Address} fib daddr type local "
            + $"limit rate {rate}/second burst {rate} packets goto too_big",
        ]);
        text.AddChain("too_big", remote.Select(static each => $"dup to {each.Settings.Address}"));
    }

    private void AddTcpService(List<string?> known)
    {
        text.AddChain("opening", Forget(ClosingMap, terms.Flow), "jump schedule", "goto remember");
        text.AddChain("service",
        [
            .. known, $"{IsSyn} goto opening",
            terms.IfMarked(Find(ClosingMap, terms.Flow), plan, $"{Remember(ClosingMap, terms.Flow, ShortTimeout)} goto send"),
            "jump recover", "goto remember",
        ]);
    }

    /// <summary>An update of a full map ends its rule, so each has a rule of its own.</summary>
    private void AddRemember()
    {
        List<string?> rules =
        [
            terms.IfMarked("", plan.Where(static server => server.KeepsClients), terms.RememberClient()),
            terms.RememberFlow(),
        ];
        if (_settings.IsTcp)
        {
            rules.Add($"{IsSyn} {Remember(OpenMap, terms.Flow, ShortTimeout)}");
            rules.Add($"{IsEnding} {Remember(ClosingMap, terms.Flow, ShortTimeout)} {Forget(OpenMap, terms.Flow)}");
        }

        text.AddChain("remember", [.. rules, "goto send"]);
    }

    /// <summary>The copy for a local server keeps its mark. It is translated, and connection tracking takes over from there.</summary>
    private string Send(PlannedServer server) =>
        server.IsDirector ? "meta mark set 0 accept"
        : server.IsLocal ? $"{Forget(OpenMap, terms.Flow)} dup to {_settings.Address} drop"
        : $"meta mark set 0 dup to {server.Settings.Address} drop";
}
