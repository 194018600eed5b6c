using Membership.Keeper.Addresses;
using Membership.Keeper.Mounts;
using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Balancing;

/// <summary>Puts the rules of one balancer into the kernel. Calls must not overlap.</summary>
/// <param name="directory">Holds the script <c>NAME.nft</c> while the table may exist, so that the next keeper knows of it.</param>
internal sealed class RuleLoader(string name, string directory, ChildProcesses children, Action<string> log) : IDisposable
{
    private static readonly TimeSpan LoadTimeout = TimeSpan.FromSeconds(10);

    private readonly string _table = GetTableName(name);
    private readonly string _script = Path.Join(directory, $"{name}.nft");
    private Netlink? _kernel;
    private (string Text, List<ListedTable> Tables)? _loaded;

    public static string? NftPath => MountCommandRunner.FindProgram("nft");

    private Netlink Kernel => _kernel ??= new Netlink(Netlink.NetfilterProtocol);

    public static string GetTableName(string balancer) => $"membership_balancer_{balancer}";

    /// <summary>Replaces the rules in one transaction, unless the kernel has them. Sets that are still used keep their entries.</summary>
    /// <exception cref="ResourceException">The rules cannot be loaded.</exception>
    public async Task LoadAsync(BalancerRules rules)
    {
        var tables = ListTables();
        if (_loaded is { } loaded && loaded.Text == rules.Text)
        {
            if (tables.Count > 0 && tables.SequenceEqual(loaded.Tables)) return;
            log("restoring the nftables table, which was removed or replaced (for example by nft flush ruleset)");
        }

        _loaded = null;
        var (table, isIpv6) = ($"{rules.Family} {_table}", rules.Family == "ip6");
        Delete(tables.Where(each => each.Family != NftablesSets.GetFamily(isIpv6)));

        // A reservation keeps all sets, so that connections survive a restart of the balancer.
        var unused = rules.IsReservation ? [] : new NftablesSets(Kernel, isIpv6, _table).ListNames().Except(rules.Sets);
        await RunNftAsync(
        [
            $"add table {table}", $"flush table {table}", .. unused.Select(set => $"delete set {table} {set}"),
            $"table {table} {{", rules.Text, "}",
        ]);
        _loaded = (rules.Text, ListTables());
    }

    /// <summary>Removes the table, if there is one. This does not need the <c>nft</c> program.</summary>
    /// <exception cref="ResourceException">The kernel refused.</exception>
    public void Remove()
    {
        _loaded = null;

        // A keeper without the privilege has loaded nothing, and its stop must succeed.
        Delete(ListTables(toleratedErrno: File.Exists(_script) ? 0 : Libc.Eperm));
        if (File.Exists(_script)) File.Delete(_script);
    }

    public void Dispose() => _kernel?.Dispose();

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
