using Membership.Keeper.Addresses;
using Membership.Keeper.Mounts;
using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Balancing;

/// <summary>Puts the rules of one balancer into the kernel. Calls must not overlap.</summary>
/// <param name="directory">Holds the script <c>NAME.nft</c> while the table may exist, so that the next keeper knows of it.</param>
internal sealed class RuleLoader(string name, string directory, ConnectionMemory memory, ChildProcesses children, Action<string> log)
    : IDisposable
{
    private static readonly TimeSpan LoadTimeout = TimeSpan.FromSeconds(50);

    private readonly string _table = GetTableName(name);
    private readonly string _script = Path.Join(directory, $"{name}.nft");
    private readonly ResetBlocker _resets = new(name, log);
    private Netlink? _kernel;
    private (BalancerRules Rules, List<ListedTable> Tables)? _loaded;

    public static string? NftPath => MountCommandRunner.FindProgram("nft");

    private Netlink Kernel => _kernel ??= new Netlink(Netlink.NetfilterProtocol);

    public static string GetTableName(string balancer) => $"membership_balancer_{balancer}";

    /// <summary>Returns the empty chain that marks a table as this keeper's, also after a boot. A host may have several keepers.</summary>
    public static string GetOwnerChain(string directory) => $"keeper_{SlotTable.Hash(directory):x16}";

    /// <summary>Replaces the rules in one transaction, unless the kernel has them. Maps that are still used keep their entries.</summary>
    /// <exception cref="ResourceException">The rules cannot be loaded.</exception>
    public async Task LoadAsync(BalancerRules rules)
    {
        var tables = ListTables();
        if (!IsIntact(tables) || _loaded?.Rules.Text != rules.Text)
        {
            if (!rules.IsSilent) _resets.Remove();
            await ReplaceAsync(rules, tables);
        }

        if (rules.IsSilent) _resets.Block(rules.Terms.Settings);
    }

    /// <summary>Removes the table, if there is one. This does not need the <c>nft</c> program.</summary>
    /// <exception cref="ResourceException">The kernel refused.</exception>
    public void Remove()
    {
        _loaded = null;
        memory.Clear();

        // A keeper without the privilege has loaded nothing, and its stop must succeed.
        Delete(ListTables(toleratedErrno: File.Exists(_script) ? 0 : Libc.Eperm));
        if (!File.Exists(_script)) return;
        _resets.Remove();
        File.Delete(_script);
    }

    public void Dispose()
    {
        _kernel?.Dispose();
        _resets.Dispose();
    }

    private async Task ReplaceAsync(BalancerRules rules, List<ListedTable> tables)
    {
        var terms = rules.Terms;
        _loaded = null;
        var (table, isIpv6) = ($"{terms.Family} {_table}", terms.Settings.IsIpv6);
        Delete(tables.Where(each => each.Family != NftablesReader.GetFamily(isIpv6)));
        if (rules.Purpose == RulePurpose.Server) memory.Clear();
        var restores = memory.IsLost && rules.Purpose == RulePurpose.Forwarding;

        // Many entries take long to load. Meanwhile packets are dropped, and the entries of a saved rule set are out of date.
        if (restores)
            await RunNftAsync(
                [$"add table {table}", $"delete table {table}", $"table {table} {{", rules.CreateReservation().Text, "}"]);

        // A reservation keeps all maps, so that connections survive a restart of the balancer.
        var (reader, owner) = (new NftablesReader(Kernel, isIpv6, _table), GetOwnerChain(directory));
        await RunNftAsync(
        [
            $"add table {table}", $"flush table {table}",
            .. reader.ListChains().Except([owner, .. rules.Content.Chains]).Select(chain => $"delete chain {table} {chain}"),
            .. rules.Purpose == RulePurpose.Reservation
                ? [] : reader.ListSets().Except(rules.Content.Maps).Select(set => $"delete set {table} {set}"),
            .. reader.ListSets().Intersect(rules.Content.Maps).Where(static set => set == RuleTerms.PassedMap)
                .Select(set => $"flush map {table} {set}"),   // It may lead to a server that is gone.
            $"table {table} {{", $"chain {owner} {{ }}", rules.Text, "}",
            .. from map in restores ? rules.Content.Maps : []
               from elements in memory.FormatElements(map).Chunk(1000)
               select $"add element {table} {map} {RuleTerms.FormatSet(elements)}",
        ]);
        if (restores) memory.IsLost = false;
        _loaded = (rules, ListTables());
    }

    /// <summary>Returns whether the kernel still has the rules that were last loaded. Logs what has happened to them.</summary>
    private bool IsIntact(List<ListedTable> tables)
    {
        if (_loaded is not var (rules, loadedTables)) return false;
        if (tables.Count == 0 || !tables.SequenceEqual(loadedTables))
        {
            log("restoring the nftables table, which was removed or replaced (for example by nft flush ruleset)");
            memory.IsLost = true;
            return false;
        }

        if (new NftablesReader(Kernel, rules.Terms.Settings.IsIpv6, _table).CountRules() == rules.Content.RuleCount) return true;
        log("restoring the rules of the nftables table, which another program has changed");
        return false;
    }

    private async Task RunNftAsync(string[] lines)
    {
        var program = NftPath ?? throw new ResourceException("nft is not installed on this node. Install the package nftables");
        Directory.CreateDirectory(directory);
        await File.WriteAllLinesAsync(_script, lines);
        using var output = new CommandOutputPipe(Path.Join(directory, $"{name}.output"));
        var (exit, text) = await output.RunAsync(children, new SpawnRequest([program, "-f", _script], "/", ["LC_ALL=C"]), LoadTimeout);
        if (exit is not { } status) throw new ResourceException($"nft did not load the rules within {LoadTimeout.TotalSeconds} s");
        if (!status.IsSuccess)
            throw new ResourceException(
                $"nft rejected the rules ({status}): {ProgramOutput.Quote(text.Replace(_script, "line", StringComparison.Ordinal))}");
    }

    private List<ListedTable> ListTables(int toleratedErrno = 0)
    {
        while (true)
        {
            List<ListedTable> all = [];
            var errno = Kernel.SendAndReceive((_, body) => all.Add(GuardTable.ReadTable(body)), GuardTable.BuildTablesQuery());
            if (errno == 0 || errno == toleratedErrno) return all.FindAll(table => table.Name == _table);
            if (errno != Libc.Eintr) throw new ResourceException($"cannot list the nftables tables: {Libc.Describe(errno)}");
        }
    }

    private void Delete(IEnumerable<ListedTable> tables)
    {
        foreach (var table in tables.Select(GuardTable.FromListed).OfType<GuardTable>())
        {
            if (Kernel.SendAndReceive(GuardTable.BuildTransaction(table.BuildDelete())) is not 0 and var errno)
                throw new ResourceException($"cannot remove the nftables table {_table}: {Libc.Describe(errno)}");
        }
    }
}
