using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using Membership.Cli.Groups;
using Membership.V1;

namespace Membership.Cli.Locks;

/// <summary><c>mbr lock list</c>, <c>show</c> and <c>waits</c>: display lock holders, waiters and the wait-for relations between them.</summary>
internal static class LockViewCommands
{
    /// <summary>Builds <c>lock list</c>.</summary>
    public static Command List(CliHost host)
    {
        var name = LockWords.NameArgument("Show only this lock (default: all locks).", ArgumentArity.ZeroOrOne);
        return View(host, new Command("list", "List locks with their holders and waiters. If a name is given, exits 4 when that lock has neither.") { name }, parse => parse.GetValue(name), DrawList);
    }

    /// <summary>Builds <c>lock show</c>.</summary>
    public static Command Show(CliHost host)
    {
        var name = LockWords.NameArgument("The name of the lock.");
        return View(host, new Command("show", "Show the holders, waiters and value of one lock. Exits 4 if the lock is not in use.") { name }, parse => parse.GetRequiredValue(name), DrawOne);
    }

    /// <summary>Builds <c>lock waits</c>.</summary>
    public static Command Waits(CliHost host) => View(host, new Command("waits", "Show which clients are waiting for each lock, and which clients hold it."), static _ => null, DrawWaits, static each => each.Waiting.Count > 0 || each.Holders.Any(static holder => Wants(holder)));

    private static Command View(CliHost host, Command command, Func<ParseResult, string?> nameOf, Func<IReadOnlyList<LockStatus>, Dictionary<uint, string>, Table> draw, Func<LockStatus, bool>? isShown = null) =>
        command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var asked = nameOf(parse);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var list = await context.WithinTimeoutAsync("reading the locks", token => daemon.Locks.ListAsync(asked, token), cancellationToken);
            var names = await GroupCommands.NamesAsync(context, daemon, cancellationToken);
            var locks = list.Locks.Where(isShown ?? (static _ => true)).ToList();
            context.Answer(json => Write(json, list, locks, names), () => Explain(draw(locks, names).ToScreen(host.Terminal), list, names, host.Terminal));
            return asked is not null && locks.Count == 0 ? ExitCode.NotFound : ExitCode.Ok;
        });

    private static Table DrawList(IReadOnlyList<LockStatus> locks, Dictionary<uint, string> names)
    {
        var table = new Table("LOCK", "MODE", "HELD ON", "TOKEN", "WAITING");
        foreach (var each in locks)
        {
            var token = each.Holders.Count > 0 ? each.Holders.Max(static holder => holder.Token) : 0;
            table.Row(
                new Span(each.Name), new Span(each.Holders.Count > 0 ? LockWords.Mode(each.Holders[0]) : "-"),
                new Span(each.Holders.Count > 0 ? string.Join(", ", each.Holders.Select(holder => LockWords.Node(holder, names))) : "-"),
                new Span(token > 0 ? token.ToString(CultureInfo.InvariantCulture) : "-"), new Span(each.Waiting.Count.ToString(CultureInfo.InvariantCulture)));
        }

        return table;
    }

    private static Table DrawOne(IReadOnlyList<LockStatus> locks, Dictionary<uint, string> names)
    {
        var table = new Table("PROGRAM", "MODE", "STATE", "TOKEN", "VALUE");
        foreach (var each in locks)
        {
            foreach (var place in each.Holders)
            {
                var state = place.Lost ? "lost" : Wants(place) ? $"held, converting to {LockWords.Word(place.Wants)}" : place.Keeps ? "held, released on request" : "held";
                table.Row(
                    new Span(LockWords.Program(place, names)), new Span(LockWords.Mode(place)), new Span(state), new Span(place.Token > 0 ? place.Token.ToString(CultureInfo.InvariantCulture) : "-"),
                    new Span(place == each.Holders[0] ? ValueOf(each) : ""));
            }

            foreach (var place in each.Waiting)
            {
                table.Row(
                    new Span(LockWords.Program(place, names)), new Span(LockWords.Mode(place)),
                    new Span(place.Election ? "standby" : "waiting"), new Span("-"), new Span(""));
            }
        }

        return table;
    }

    private static Table DrawWaits(IReadOnlyList<LockStatus> locks, Dictionary<uint, string> names)
    {
        var table = new Table("PROGRAM", "WAITS FOR", "HELD BY");
        foreach (var each in locks)
        {
            foreach (var place in each.Holders.Where(Wants).Concat(each.Waiting))
            {
                var holders = each.Holders.Where(holder => holder != place).Select(holder => $"{LockWords.Program(holder, names)}{(holder.Lost ? " (lost)" : "")}");
                var wanted = place.Election ? $"{each.Name} (election)" : each.Name;
                table.Row(new Span(LockWords.Program(place, names)), new Span(wanted),
                    new Span(string.Join(", ", holders) is { Length: > 0 } has ? has : "-"));
            }
        }

        return table;
    }

    private static bool Wants(LockPlace holder) => holder.Wants != LockMode.Unspecified;

    /// <summary>Formats the lock's value as text if it is printable UTF-8, otherwise in hexadecimal.</summary>
    private static string ValueOf(LockStatus status)
    {
        var text = status.Value.ToStringUtf8();
        var isText = !text.Any(static letter => char.IsControl(letter) || letter == '\uFFFD');
        return (isText ? text : Convert.ToHexStringLower(status.Value.Span)) + (status.InDoubt ? " (in doubt: a client that could have changed it was lost)" : "");
    }

    private static Screen Explain(Screen screen, ListLocksResponse list, Dictionary<uint, string> names, Terminal terminal)
    {
        var bar = Symbols.Of(terminal).Bar;
        if (!list.Quorate) screen.Line(new Span($" {bar} this node cannot grant locks: {LockWords.Standstill(list, names)}. The table shows the last known state.", Tone.Warning));
        foreach (var circle in Client.LockWaits.Circles(list.Locks)) screen.Line(new Span($" {bar} {LockWords.Circle(circle, names)}", Tone.Warning));
        if (list.Quorate && !list.Clear) screen.Line(new Span($" {bar} a lost node may still hold locks: its locks, and locks that appear free, are blocked until its lease expires.", Tone.Warning));
        return screen;
    }

    private static void Write(Utf8JsonWriter json, ListLocksResponse list, IReadOnlyList<LockStatus> locks, Dictionary<uint, string> names)
    {
        json.WriteObjects("locks", locks, each =>
        {
            json.WriteString("name", each.Name);
            json.WriteObjects("holders", each.Holders, place => Write(json, place, names));
            json.WriteObjects("waiting", each.Waiting, place => Write(json, place, names));
            json.WriteBase64String("value", each.Value.Span);
            json.WriteBoolean("in_doubt", each.InDoubt);
        });
        json.WriteObjects("circles", Client.LockWaits.Circles(list.Locks), circle => json.WriteObjects("waits", circle, wait =>
        {
            json.WriteString("node", names.GetValueOrDefault(wait.Program.Node, $"#{wait.Program.Node}"));
            json.WriteNumber("session", wait.Program.Session);
            json.WriteString("name", wait.Name);
        }));
        json.WriteBoolean("quorate", list.Quorate);
        json.WriteBoolean("clear", list.Clear);
    }

    private static void Write(Utf8JsonWriter json, LockPlace place, Dictionary<uint, string> names)
    {
        json.WriteString("node", names.GetValueOrDefault(place.Node, $"#{place.Node}"));
        json.WriteNumber("session", place.Session);
        json.WriteString("mode", LockWords.Word(place.Mode));
        if (Wants(place)) json.WriteString("wants", LockWords.Word(place.Wants));
        json.WriteNumber("token", place.Token);
        json.WriteString("token_text", place.Token.ToString(CultureInfo.InvariantCulture));   // jq and JavaScript round large numbers, so also write the token as a string.
        json.WriteNumber("slots", place.Slots);
        json.WriteBoolean("keeps", place.Keeps);
        json.WriteBoolean("lost", place.Lost);
        if (place.HasElection) json.WriteBoolean("election", place.Election);
    }
}
