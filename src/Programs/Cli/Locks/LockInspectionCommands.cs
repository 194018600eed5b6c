using System.CommandLine;
using System.Globalization;
using Membership.Cli.Groups;
using Membership.V1;

namespace Membership.Cli.Locks;

/// <summary>
/// <c>mbr lock list</c>, <c>show</c> and <c>waits</c>: display lock holders, waiters and the wait-for relations between them.
/// </summary>
internal static class LockInspectionCommands
{
    /// <summary>Builds <c>lock list</c>.</summary>
    public static Command CreateListCommand(CliHost host)
    {
        var name = LockFormatter.CreateNameArgument("Show only this lock (default: all locks).", ArgumentArity.ZeroOrOne);
        return WithLockTable(
            host,
            new Command(
                "list", "List locks with their holders and waiters. If a name is given, exits 4 when that lock has neither.") { name },
            parse => parse.GetValue(name), DrawList);
    }

    /// <summary>Builds <c>lock show</c>.</summary>
    public static Command CreateShowCommand(CliHost host)
    {
        var name = LockFormatter.CreateNameArgument("The name of the lock.");
        return WithLockTable(
            host, new Command("show", "Show the holders, waiters and value of one lock. Exits 4 if the lock is not in use.") { name },
            parse => parse.GetRequiredValue(name), DrawDetails);
    }

    /// <summary>Builds <c>lock waits</c>.</summary>
    public static Command CreateWaitGraphCommand(CliHost host) =>
        WithLockTable(
            host, new Command("waits", "Show which clients are waiting for each lock, and which clients hold it."), static _ => null,
            DrawWaitGraph, static each => each.Waiting.Count > 0 || each.Holders.Any(static holder => IsConverting(holder)));

    private static Command WithLockTable(
        CliHost host,
        Command command,
        Func<ParseResult, string?> getLockName,
        Func<IReadOnlyList<LockStatus>, Dictionary<uint, string>, Table> draw,
        Func<LockStatus, bool>? isShown = null) =>
        command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var lockName = getLockName(parse);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var list = await context.WithinTimeoutAsync(
                "reading the locks", token => daemon.Locks.ListAsync(lockName, token), cancellationToken);
            var names = await GroupCommands.ReadNodeNamesAsync(context, daemon, cancellationToken);
            var locks = list.Locks.Where(isShown ?? (static _ => true)).ToList();
            context.WriteResult(() => ToJson(list, locks, names), () =>
                AddWarnings(draw(locks, names).ToScreen(host.Terminal), list, names, host.Terminal));
            return lockName is not null && locks.Count == 0 ? ExitCode.NotFound : ExitCode.Ok;
        });

    private static Table DrawList(IReadOnlyList<LockStatus> locks, Dictionary<uint, string> names)
    {
        var table = new Table("LOCK", "MODE", "HELD ON", "TOKEN", "WAITING", "HELD BY");
        foreach (var each in locks)
        {
            var token = each.Holders.Count > 0 ? each.Holders.Max(static holder => holder.Token) : 0;
            table.AddRow(
                new StyledSpan(each.Name), new StyledSpan(each.Holders.Count > 0 ? LockFormatter.FormatMode(each.Holders[0]) : "-"),
                new StyledSpan(
                    each.Holders.Count > 0
                        ? string.Join(", ", each.Holders.Select(holder => LockFormatter.FormatNode(holder, names)))
                        : "-"),
                new StyledSpan(token > 0 ? token.ToString(CultureInfo.InvariantCulture) : "-"),
                new StyledSpan(each.Waiting.Count.ToString(CultureInfo.InvariantCulture)),
                new StyledSpan(LockFormatter.FormatProcess(each.Holders.FirstOrDefault()?.Client)
                    + (each.Holders.Count > 1 ? $" and {each.Holders.Count - 1} more" : "")));
        }

        return table;
    }

    private static Table DrawDetails(IReadOnlyList<LockStatus> locks, Dictionary<uint, string> names)
    {
        var table = new Table("PROGRAM", "MODE", "STATE", "TOKEN", "PROCESS", "VALUE");
        foreach (var each in locks)
        {
            foreach (var entry in each.Holders)
            {
                var state = LockFormatter.DescribeAbsence(entry)
                    ?? (IsConverting(entry) ? $"held, converting to {LockFormatter.GetModeName(entry.Wants)}"
                        : entry.Keeps ? "held, released on request"
                        : entry.LeaseMs > 0 ? $"held, lease {LockFormatter.FormatSeconds(entry.LeaseMs)}"
                        : "held");
                table.AddRow(
                    new StyledSpan(LockFormatter.FormatClient(entry, names)), new StyledSpan(LockFormatter.FormatMode(entry)),
                    new StyledSpan(state), new StyledSpan(entry.Token > 0 ? entry.Token.ToString(CultureInfo.InvariantCulture) : "-"),
                    new StyledSpan(LockFormatter.FormatProcess(entry.Client)),
                        new StyledSpan(entry == each.Holders[0] ? FormatValue(each) : ""));
            }

            foreach (var entry in each.Waiting)
            {
                table.AddRow(
                    new StyledSpan(LockFormatter.FormatClient(entry, names)), new StyledSpan(LockFormatter.FormatMode(entry)),
                    new StyledSpan(entry.Election ? "standby" : "waiting"), new StyledSpan("-"),
                    new StyledSpan(LockFormatter.FormatProcess(entry.Client)), new StyledSpan(""));
            }
        }

        return table;
    }

    private static Table DrawWaitGraph(IReadOnlyList<LockStatus> locks, Dictionary<uint, string> names)
    {
        var table = new Table("PROGRAM", "WAITS FOR", "HELD BY");
        foreach (var each in locks)
        {
            foreach (var entry in each.Holders.Where(IsConverting).Concat(each.Waiting))
            {
                var holders = each.Holders.Where(holder => holder != entry)
                    .Select(holder => LockFormatter.FormatClientAndProcess(holder, names)
                        + (LockFormatter.DescribeAbsence(holder) is { } absence ? $" ({absence})" : ""));
                var wanted = entry.Election ? $"{each.Name} (election)" : each.Name;
                table.AddRow(new StyledSpan(LockFormatter.FormatClientAndProcess(entry, names)), new StyledSpan(wanted),
                    new StyledSpan(string.Join(", ", holders) is { Length: > 0 } holderText ? holderText : "-"));
            }
        }

        return table;
    }

    private static bool IsConverting(LockPlace holder) => holder.Wants != LockMode.Unspecified;

    /// <summary>Formats the lock's value as text if it is printable UTF-8, otherwise in hexadecimal.</summary>
    public static string FormatValue(LockStatus status)
    {
        var text = status.Value.ToStringUtf8();
        var isText = !text.Any(static letter => char.IsControl(letter) || letter == '\uFFFD');
        return (isText ? text : Convert.ToHexStringLower(status.Value.Span))
            + (status.InDoubt ? " (in doubt: a client that could have changed it was lost)" : "");
    }

    private static Screen AddWarnings(Screen screen, ListLocksResponse list, Dictionary<uint, string> names, Terminal terminal)
    {
        var bar = TerminalSymbols.ForTerminal(terminal).Bar;
        if (!list.Quorate)
            screen.AddLine(new StyledSpan(
                $" {bar} this node cannot grant locks: {LockFormatter.DescribeWhyBlocked(list, names)}. "
                + $"The table shows the last known state.",
                TextStyle.Warning));
        foreach (var cycle in Client.WaitForGraph.FindCycles(list.Locks))
            screen.AddLine(new StyledSpan($" {bar} {LockFormatter.DescribeDeadlock(cycle, names)}", TextStyle.Warning));
        foreach (var status in list.Locks)
        {
            if (Client.SlotConflicts.Describe(Client.LockSnapshot.FromProto(status, list.Quorate)) is { } conflict)
                screen.AddLine(new StyledSpan($" {bar} {conflict}", TextStyle.Warning));
        }

        if (list is { Quorate: true, UnlistedLeases: > 0 })
            screen.AddLine(new StyledSpan($" {bar} {LockFormatter.DescribeUnlistedLeases(list)}", TextStyle.Warning));
        else if (list.Quorate && !list.Clear)
            screen.AddLine(new StyledSpan(
                $" {bar} a lost node may still hold locks: its locks, and locks that appear free, are blocked until its lease expires.",
                TextStyle.Warning));
        return screen;
    }

    private static LockListJson ToJson(ListLocksResponse list, IReadOnlyList<LockStatus> locks, Dictionary<uint, string> names) => new(
        locks.Select(each => LockJson.From(each, names)),
        Client.WaitForGraph.FindCycles(list.Locks).Select(cycle => new DeadlockJson(cycle.Select(wait =>
            new LockWaitJson(names.GetValueOrDefault(wait.Waiter.Node, $"#{wait.Waiter.Node}"), wait.Waiter.Session, wait.Name)))),
        list.Quorate,
        list.Clear);
}
