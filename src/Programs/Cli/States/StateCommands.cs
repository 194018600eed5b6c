using System.CommandLine;
using Membership.Cli.Checkpoints;
using Membership.Cli.Services;
using Membership.Client;
using Membership.Client.Replicas;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.States;

/// <summary><c>mbr state</c>: shows the replicas of applications' replicated state, and gives up or clears their data.</summary>
internal static class StateCommands
{
    private const int ShownCharactersMax = 2000;

    public static Command[] CreateAll(CliHost host) => [CreateList(host), CreateShow(host), CreateReset(host), CreateClear(host)];

    public static ReplicaRecord Parse(Checkpoint? checkpoint) =>
        ReplicaLists.TryParse(checkpoint) ?? throw new CliException(ErrorCatalogue.StateUnreadable, ("checkpoint", $"{checkpoint?.Name}"));

    private static Command CreateList(CliHost host) =>
        new Command("list", "List the replicated states, and what they wait for.").WithClient(host, async (context, _, daemon, token) =>
        {
            var checkpoints = (await daemon.Checkpoints.ListAsync(ReplicaNames.Prefix, token))
                .Concat(await daemon.Checkpoints.ListAsync(ReplicaNames.CachePrefix, token)).ToDictionary(static each => each.Name);
            var groups = (await daemon.GetGroupsAsync(token)).Keys.Where(ReplicaNames.IsReserved);
            var states = new List<ReplicatedStateJson>();
            foreach (var name in checkpoints.Keys.Union(groups).Order(StringComparer.Ordinal))
            {
                var record = ReplicaLists.TryParse(checkpoints.GetValueOrDefault(name));
                var state = await DescribeAsync(daemon, name, record ?? ReplicaRecord.None, [], token);
                states.Add(record is null ? state with { Waits = [$"Checkpoint {name} is not a list of replicas."] } : state);
            }

            context.WriteResult(() => new ReplicatedStateListJson(states), () => DrawList(states, host.Terminal));
        });

    private static Command CreateShow(CliHost host)
    {
        var name = CreateNameArgument();
        return new Command("show", "Show the replicas of a state, and what they wait for. Exits 4 if it does not exist.") { name }
            .WithClient(host, async (context, parse, daemon, cancellationToken) =>
            {
                var fullName = ReplicaNames.GetFullName(parse.GetRequiredValue(name));
                var (state, checkpoint) = await RequireAsync(daemon, fullName, cancellationToken);
                if (state.Replicas.Any(static replica => replica is { Listed: false, Connected: true }))
                {
                    var obstacles = await TransferObstacles.ListenAsync(daemon, fullName, cancellationToken);
                    state = await DescribeAsync(daemon, fullName, Parse(checkpoint), obstacles, cancellationToken);
                }

                context.WriteResult(() => state, () => DrawReplicas(state, host.Terminal));
            });
    }

    private static Command CreateReset(CliHost host)
    {
        var (name, yes) = (CreateNameArgument(), new Option<bool>("--yes") { Description = "Do not ask for confirmation." });
        return new Command(
            "reset",
            "Give up the listed replicas of a state when all are absent or parked. Writes that only they hold are lost, and the newest "
            + "copy present starts a new generation.") { name, yes }
            .WithClient(host, async (context, parse, daemon, cancellationToken) =>
            {
                var fullName = ReplicaNames.GetFullName(parse.GetRequiredValue(name));
                var (state, checkpoint) = await RequireAsync(daemon, fullName, cancellationToken);
                if (state.Replicas.FirstOrDefault(static replica => replica is { Listed: true, Connected: true }) is { } live)
                    throw new CliException(ErrorCatalogue.StateInUse, ("name", state.Name), ("process", $"{live.Pid} on {live.Host}"));
                var record = Parse(checkpoint);
                if (checkpoint is not null && record.Holders.Any())
                {
                    var question = state.Replicas.Any(static replica => replica.ParkedOn.Count > 0)
                        ? $"State {state.Name} is parked, and its next replica would continue with all its data. Delete that copy?"
                        : $"Give up the data of state {state.Name}?";
                    if (!parse.GetValue(yes)) await Prompt.RequireConfirmationAsync(context, question, cancellationToken);

                    // A replica that has returned in the meantime has changed the version.
                    await daemon.Checkpoints.PutAsync(
                        checkpoint.Name, record.Emptied().ToBytes(checkpoint.Value.Length), checkpoint.Version, 0, cancellationToken);
                }

                context.WriteResult(
                    () => new ReplicatedStateResetJson(state.Name, record.Holders.Count()),
                    $"{state.Name} lists no replica now; the next one starts a new generation");
            });
    }

    private static Command CreateClear(CliHost host)
    {
        var (name, yes) = (CreateNameArgument(), new Option<bool>("--yes") { Description = "Do not ask for confirmation." });
        return new Command("clear", "Empty a state or a cache, also while its replicas run. All its data is lost.") { name, yes }
            .WithClient(host, async (context, parse, daemon, cancellationToken) =>
            {
                var fullName = ReplicaNames.GetFullName(parse.GetRequiredValue(name));
                var (state, _) = await RequireAsync(daemon, fullName, cancellationToken);
                if (!parse.GetValue(yes))
                    await Prompt.RequireConfirmationAsync(context, $"Delete all data of state {state.Name}?", cancellationToken);
                await StateClearing.ClearAsync(daemon, fullName, cancellationToken);
                context.WriteResult(() => new ReplicatedStateResetJson(state.Name, state.Replicas.Count), $"cleared {state.Name}");
            });
    }

    private static Argument<string> CreateNameArgument()
    {
        var name = new Argument<string>("NAME") { Description = "The name of the state, or @cache/NAME for a cache." };
        name.Validators.Add(static result => ServiceCommands.Validate(result, ReplicaNames.Check));
        return name;
    }

    private static async Task<(ReplicatedStateJson State, Checkpoint? Checkpoint)> RequireAsync(
        MembershipClient daemon, string fullName, CancellationToken cancellationToken)
    {
        var checkpoint = await daemon.Checkpoints.GetAsync(fullName, cancellationToken);
        var state = await DescribeAsync(daemon, fullName, Parse(checkpoint), [], cancellationToken);
        return checkpoint is null && state.Replicas.Count == 0
            ? throw new CliException(ErrorCatalogue.NoSuchState, ("name", state.Name))
            : (state, checkpoint);
    }

    private static async Task<ReplicatedStateJson> DescribeAsync(
        MembershipClient daemon, string fullName, ReplicaRecord record, IEnumerable<string> obstacles, CancellationToken cancellationToken)
    {
        var members = await daemon.GetMemberProcessesAsync(fullName, cancellationToken);
        var name = ReplicaNames.GetShortName(fullName);
        List<ClientProcess> processes = [.. members.Values.OfType<ClientProcess>()];
        var isAnyAbsent = record.Replicas.Any(replica => processes.TrueForAll(each => each.Label != ReplicaNames.GetLabel(replica.Id)));
        var parked = isAnyAbsent ? await ListParkedAsync(daemon, fullName, cancellationToken) : [];
        return ReplicatedStateJson.From(name, record, processes, parked, obstacles);
    }

    private static async Task<IReadOnlyList<ParkedCopy>> ListParkedAsync(
        MembershipClient daemon, string fullName, CancellationToken cancellationToken)
    {
        try
        {
            var request = new ListParkedCopiesRequest { State = fullName };
            return (await daemon.CallAsync(
                "Listing parked copies", call => daemon.RawParkingService.ListParkedCopiesAsync(request, call), cancellationToken)).Copies;
        }
        catch (MembershipException failure) when (failure.Reason == MembershipReason.Unsupported)
        {
            return [];   // No daemon parks while one is too old for it.
        }
    }

    private static Screen DrawList(List<ReplicatedStateJson> states, Terminal terminal)
    {
        var table = new Table("NAME", "STATUS", "GENERATION", "LISTED", "CONNECTED");
        foreach (var state in states)
            table.AddRow(
                Escape(state.Name), new StyledSpan(state.Status), new StyledSpan($"{state.Generation}"),
                new StyledSpan($"{state.Replicas.Count(static replica => replica.Listed)}"),
                new StyledSpan($"{state.Replicas.Count(static replica => replica.Connected)}"));
        var screen = table.ToScreen(terminal);
        foreach (var wait in states.SelectMany(static state => state.Waits)) screen.AddLine(Escape(wait));
        return screen;
    }

    private static Screen DrawReplicas(ReplicatedStateJson state, Terminal terminal)
    {
        var table = new Table("HOST", "PID", "LISTED", "CONNECTED", "ID");
        foreach (var replica in state.Replicas)
            table.AddRow(
                Escape(replica.Host), new StyledSpan($"{replica.Pid}"),
                new StyledSpan(replica.Listed ? "yes" : replica.TooSlow ? "too slow" : replica.Reserve ? "reserve" : "no"),
                Escape(replica.Connected ? "yes" : replica.ParkedOn.Count > 0 ? $"parked on {string.Join(", ", replica.ParkedOn)}" : "no"),
                Escape(replica.Id));
        var screen = table.ToScreen(terminal);
        screen.AddLine(Escape($"{state.Name}: {state.Status}, generation {state.Generation}, format {state.Format}"));
        foreach (var wait in state.Waits) screen.AddLine(Escape(wait));
        return screen;
    }

    private static StyledSpan Escape(string text) => new(Printable.Escape(text, ShownCharactersMax));
}
