namespace Membership.Keeper.Balancing;

internal enum RulePurpose
{
    /// <summary>This node is the director.</summary>
    Forwarding,

    /// <summary>This node has the address, but the balancer does not run. Packets are dropped, so no client gets a reset.</summary>
    Reservation,

    /// <summary>This node is a server, and another one is the director.</summary>
    Server,
}

/// <summary>The content of a balancer's nftables table. The README explains the chains.</summary>
internal sealed class BalancerRules
{
    private BalancerRules(RuleTerms terms, RulePurpose purpose, RuleText content) =>
        (Terms, Purpose, Content, Text) = (terms, purpose, content, content.ToString());

    public RuleTerms Terms { get; }

    public RulePurpose Purpose { get; }

    public RuleText Content { get; }

    public string Text { get; }

    /// <summary>The director itself never answers on the balanced TCP ports: it neither refuses clients nor is the fallback.</summary>
    public bool IsSilent { get; private init; }

    /// <param name="journalGroup">The log group that learns of each turn of round robin, or null.</param>
    public static BalancerRules Forward(RuleTerms terms, IReadOnlyList<PlannedServer> plan, int? journalGroup)
    {
        var text = new RuleText();
        var translation = new TranslationRules(terms, text, plan);
        if (terms.Settings.IsNat)
        {
            new NatRules(terms, text).AddForwarding();
            translation.AddForDirector("jump schedule");
        }
        else
        {
            var translates = terms.Settings.LocalClients || plan.Any(static each => each.IsLocal);
            new DirectRules(terms, text, plan).Add(translates);
            if (translates) translation.AddForDirector("jump by_hash");
        }

        var scheduler = new SchedulerRules(terms, text, plan);
        scheduler.AddSchedule(journalGroup);
        scheduler.AddHash();
        return new(terms, RulePurpose.Forwarding, text)
        {
            IsSilent = terms.Settings.IsTcp && plan.Any(static each => each.Weight > 0) && !plan.Any(static each => each.IsDirector),
        };
    }

    /// <param name="hasLocalServer">This node is also a server, whose connections must stay translated.</param>
    public static BalancerRules Reserve(RuleTerms terms, bool hasLocalServer)
    {
        var text = new RuleText();
        text.AddHook("entry", "filter", "prerouting", RuleTerms.EntryPriority, $"{terms.Service} drop");
        if (terms.Settings.IsNat) new NatRules(terms, text).AddProtection(isReservation: true);
        if (terms.Settings.IsNat || terms.Settings.LocalClients || hasLocalServer) TranslationRules.KeepConnections(text);
        return new(terms, RulePurpose.Reservation, text) { IsSilent = terms.Settings.IsTcp };
    }

    /// <summary>Returns the reservation that keeps the connections of these rules.</summary>
    public BalancerRules CreateReservation() => Reserve(Terms, hasLocalServer: Content.Chains.Contains(TranslationRules.OutputChain));

    /// <param name="own">The server on this node.</param>
    /// <param name="plan">The servers for the clients on this node, or null while the balancer is stopped.</param>
    public static BalancerRules Serve(RuleTerms terms, ServerSettings own, IReadOnlyList<PlannedServer>? plan, bool hasDirector)
    {
        var text = new RuleText();
        var translation = new TranslationRules(terms, text, plan ?? []);
        translation.AddForServer(own, hasDirector);
        if (plan is not null)
        {
            translation.AddForOwnClients();
            new SchedulerRules(terms, text, plan).AddHash();
        }

        return new(terms, RulePurpose.Server, text);
    }
}
