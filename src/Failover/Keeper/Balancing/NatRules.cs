using System.Net;
using static Membership.Keeper.Balancing.RuleTerms;

namespace Membership.Keeper.Balancing;

/// <summary>The filter chains of the method <c>nat</c>. <see cref="TranslationRules"/> has the translation itself.</summary>
internal sealed class NatRules(RuleTerms terms, RuleText text)
{
    private const string AnswersSet = "answers";

    private readonly BalancerSettings _settings = terms.Settings;

    public void AddForwarding()
    {
        // The guard is removed together with the address, which can happen before these rules are.
        text.AddHook("entry", "filter", "prerouting", EntryPriority, $"{terms.Service} fib daddr type != local drop");

        // The kernel calls a NAT chain only for the first packet of a connection.
        var (arrived, admitted) = (GetArrivedCounter(RulePurpose.Forwarding), GetAdmittedCounter(RulePurpose.Forwarding));
        text.AddHook("translate", "nat", "prerouting", TranslationRules.NatPriority, $"{terms.Service} {text.AddCounter(arrived)}");

        // A packet outside the TCP window is not translated, and the director would answer it with a reset.
        text.AddHook(
            "admitted", "filter", "input", AdmittedPriority, $"{terms.Service} ct state invalid drop",
            $"{terms.Service} ct status & confirmed == 0 {text.AddCounter(admitted)} dup to {_settings.Address} drop");
        AddProtection(isReservation: false);
    }

    public void AddProtection(bool isReservation)
    {
        var isReply = $"{terms.Family} saddr {_settings.Address} {terms.Protocol} sport {terms.Ports}";
        text.AddHook("replies", "filter", "postrouting", 110, $"{isReply} {(isReservation ? "" : "fib saddr type != local ")}drop");

        // After a failover a server may send first. Its packet must not create a conntrack entry, which would block the translation.
        var servers = _settings.ListServersAndFallback().Where(static each => !IPAddress.IsLoopback(IPAddress.Parse(each.Address)));
        text.AddHook("unknown", "filter", "forward", AdmittedPriority,
        [
            "ct state established,related accept",
            .. from server in servers
               group server.Address by server.Port into same
               let ports = same.Key is { } port ? $"{port}" : terms.Ports
               select $"{terms.Client} {FormatSet(same)} {terms.Protocol} sport {ports} {terms.Protocol} dport != {ports} goto stray",
        ]);
        if (_settings.IsTcp) AddStraySegments();
        else AddStrayDatagrams();
    }

    /// <summary>
    /// A client would answer an untranslated segment with a reset. But a connection whose SYN-ACK passes here untranslated was opened
    /// to the server's own address, over another router.
    /// </summary>
    private void AddStraySegments()
    {
        var connection = $"{terms.Client} . {terms.Family} daddr . tcp dport";
        var update = $"update @{AnswersSet} {{ {connection} timeout 24h }}";
        text.AddSet(AnswersSet, connection);
        text.AddChain(
            "stray", $"{IsSyn} accept", $"tcp flags & syn != 0 {update} accept",
            $"{connection} @{AnswersSet} {update} accept", "drop");
    }

    /// <summary>
    /// A client ignores an untranslated datagram, so it passes as an untracked copy. A range includes a server's own requests.
    /// </summary>
    private void AddStrayDatagrams() => text.AddChain("stray", _settings.PortRanges is null ? $"dup to {terms.Family} daddr drop" : null);
}
