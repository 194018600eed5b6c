using static Membership.Keeper.Balancing.RuleTerms;

namespace Membership.Keeper.Balancing;

/// <summary>The chains of direct routing. A packet is copied to its server once the host's input rules have accepted it.</summary>
/// <remarks>Their verdict holds for a second, during which the connection's packets skip routing and the input hook.</remarks>
internal sealed class DirectRules(RuleTerms terms, RuleText text, IReadOnlyList<PlannedServer> plan)
{
    private const string IsPlain = "tcp flags & (syn | fin | rst) == 0";
    private const string IsEnding = "tcp flags & (fin | rst) != 0";

    /// <summary>The most copies per second of the messages for path MTU discovery.</summary>
    private const int TooBigCopiesMax = 64_000;

    private readonly BalancerSettings _settings = terms.Settings;
    private readonly List<PlannedServer> _remote = [.. plan.Where(static each => each is { IsDirector: false, IsLocal: false })];

    /// <param name="translates">Some connections go through <see cref="TranslationRules"/> instead.</param>
    public void Add(bool translates)
    {
        text.AddMap(OpenMap, terms.Flow);
        text.AddMap(PassedMap, terms.Flow, $"{terms.Family} daddr");
        if (_settings.IsTcp) text.AddMap(ClosingMap, terms.Flow);
        AddEntry(translates);

        // The guard is removed together with the address, which can happen before these rules are.
        text.AddHook("not_local", "filter", "forward", -10, $"{terms.Service} drop");
        text.AddHook("admitted", "filter", "input", AdmittedPriority, $"{terms.Service} {(translates ? "iif != lo " : "")}goto service");
        var count = text.AddCounter(GetAdmittedCounter(RulePurpose.Forwarding));
        if (_settings.IsTcp) AddTcpService(count);
        else
        {
            text.AddChain("service", [count, .. FindOpen(plan), "jump schedule", "goto remember"]);

            // Only the first fragment has ports. Any ct expression, even an unreachable one, makes the kernel reassemble datagrams.
            text.AddChain("reassemble", "ct state new accept");
        }

        AddRemember();
        text.AddChain("send", terms.Dispatch("to", plan));
        foreach (var server in plan) text.AddChain($"to_{server.Id}", Send(server));
    }

    private void AddEntry(bool translates)
    {
        var plain = _settings.IsTcp ? $"{IsPlain} " : "";
        text.AddChain("arriving",
        [
            $"{plain}fib daddr type local dup to {terms.Flow} map @{PassedMap} drop",
            $"{(_settings.IsTcp ? $"{IsSyn} " : "")}{text.AddCounter(GetArrivedCounter(RulePurpose.Forwarding))}",
            .. _settings.IsTcp ? ListEndingRules(translates) : [],
        ]);

        // Path MTU discovery: each server gets a copy, and ignores it unless the connection is its own.
        var rate = Math.Min(1000, TooBigCopiesMax / Math.Max(1, _remote.Count));
        var tooBig = _settings.IsIpv6 ? "icmpv6 type packet-too-big" : "icmp type destination-unreachable icmp code frag-needed";
        text.AddHook("entry", "filter", "prerouting", EntryPriority,
        [
            $"{terms.Service} goto arriving",
            $"{tooBig} {terms.Family} daddr {_settings.Address} fib daddr type local "
            + $"limit rate {rate}/second burst {rate} packets goto too_big",
        ]);
        text.AddChain("too_big", _remote.Select(static each => $"dup to {each.Settings.Address}"));
    }

    /// <summary>Connection tracking sees no replies, so it would call a FIN invalid, and most firewalls would drop it.</summary>
    private List<string?> ListEndingRules(bool translates) =>
    [
        terms.IfMarked($"{IsEnding} fib daddr type local {Find(OpenMap, terms.Flow)}", _remote, "goto remember"),
        translates ? $"{IsEnding} {Find(ClosingMap, terms.Flow)} meta mark set 0 notrack" : $"{IsEnding} meta mark set 0 notrack",
    ];

    /// <summary>Sends a known connection to its server if that is one of these, and otherwise forgets it.</summary>
    private string?[] FindOpen(IEnumerable<PlannedServer> servers) =>
        [terms.IfMarked(Find(OpenMap, terms.Flow), servers, "goto remember"), Forget(OpenMap, terms.Flow)];

    private void AddTcpService(string count)
    {
        // A SYN may reuse the ports of a connection whose end was missed, so it goes only to a server that takes new connections.
        text.AddChain("opening",
        [
            count, .. FindOpen(plan.Where(static server => server.Weight > 0)), Forget(ClosingMap, terms.Flow),
            $"delete @{PassedMap} {{ {terms.Flow} : {_settings.Address} }}", "jump schedule", "goto remember",
        ]);
        text.AddChain("service",
        [
            $"{IsSyn} goto opening", .. FindOpen(plan),
            terms.IfMarked(Find(ClosingMap, terms.Flow), plan, $"{Remember(ClosingMap, terms.Flow, ShortTimeout)} goto send"),
            .. DelayUnknown(), "jump recover", "goto remember",
        ]);
    }

    /// <summary>
    /// Under round robin the hash is a guess, and the wrong server resets the connection. This table may be a saved copy that lacks recent
    /// connections, so the guess waits until the keeper has had time to replace it.
    /// </summary>
    private string[] DelayUnknown()
    {
        if (_settings.Scheduler != "round-robin") return [];
        text.AddSet("delayed", terms.Flow);
        text.AddSet("seen", terms.Flow);
        return
        [
            $"{terms.Flow} @delayed drop",
            $"{terms.Flow} != @seen add @seen {{ {terms.Flow} {ShortTimeout} }} add @delayed {{ {terms.Flow} timeout 2s }} drop",
            $"update @seen {{ {terms.Flow} {ShortTimeout} }}",
        ];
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
    private string[] Send(PlannedServer server)
    {
        if (server.IsDirector) return ["meta mark set 0 accept"];
        if (server.IsLocal) return [$"{Forget(OpenMap, terms.Flow)} dup to {_settings.Address} drop"];

        // The packet after a SYN must take the long way, which gives the connection its full timeout.
        var pass = $"add @{PassedMap} {{ {terms.Flow} timeout 1s : {server.Settings.Address} }}";
        return [_settings.IsTcp ? $"{IsPlain} {pass}" : pass, $"meta mark set 0 dup to {server.Settings.Address} drop"];
    }
}
