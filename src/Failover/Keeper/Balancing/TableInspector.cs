using Membership.Keeper.Addresses;

namespace Membership.Keeper.Balancing;

/// <summary>Looks at the balancers' tables during the keeper's periodic scan. Calls must not overlap.</summary>
/// <param name="directory">See <see cref="RuleLoader"/>.</param>
internal sealed class TableInspector(string directory) : IDisposable
{
    /// <summary>Fewer packets may come from a single client that the firewall is meant to refuse.</summary>
    private const int DroppedMin = 8;

    private Netlink? _kernel;

    private Netlink Kernel => _kernel ??= new Netlink(Netlink.NetfilterProtocol);

    /// <summary>Returns the balancers of this keeper that have a table. A saved rule set can bring back those of removed ones.</summary>
    /// <param name="known">The balancers that need not be returned.</param>
    /// <exception cref="ResourceException">The kernel refused a query.</exception>
    public List<string> FindOtherBalancers(ICollection<string> known)
    {
        // A keeper without the privilege gets an empty list, and has no tables.
        List<ListedTable> tables = [];
        _ = Kernel.SendAndReceive((_, body) => tables.Add(GuardTable.ReadTable(body)), GuardTable.BuildTablesQuery());
        var prefix = RuleLoader.GetTableName("");
        return
        [
            .. from table in tables
               where table.Name.StartsWith(prefix, StringComparison.Ordinal) && !known.Contains(table.Name[prefix.Length..])
               let reader = new NftablesReader(Kernel, table.Family == NftablesReader.GetFamily(isIpv6: true), table.Name)
               where reader.ListChains().Contains(RuleLoader.GetOwnerChain(directory))
               select table.Name[prefix.Length..],
        ];
    }

    /// <summary>Returns a description if connections arrive, and the host's input rules have never accepted one. Otherwise null.</summary>
    /// <exception cref="ResourceException">The kernel refused a query.</exception>
    public string? FindBlockedTraffic(string balancer, BalancerRules rules)
    {
        var (settings, purpose) = (rules.Terms.Settings, rules.Purpose);
        var counters = new NftablesReader(Kernel, settings.IsIpv6, RuleLoader.GetTableName(balancer)).ReadCounters();
        if (counters.GetValueOrDefault(RuleTerms.GetArrivedCounter(purpose)) < DroppedMin
            || counters.GetValueOrDefault(RuleTerms.GetAdmittedCounter(purpose)) > 0)
            return null;
        return $"the input rules have dropped every connection so far; allow {settings.Protocol} {string.Join(',', settings.ListPorts())} "
            + (purpose == RulePurpose.Server
                ? "for this node's own address, to which the virtual IP is translated" : $"for {settings.Address}");
    }

    public void Dispose() => _kernel?.Dispose();
}
