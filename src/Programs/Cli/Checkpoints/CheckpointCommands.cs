using System.CommandLine;
using System.Text;
using Membership.Cli.Services;
using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Checkpoints;

/// <summary><c>mbr checkpoint</c>: reads and changes the small values that the daemons keep on their disks.</summary>
internal static class CheckpointCommands
{
    private const int ListedCharactersMax = 40;
    private const string KeyRingPrefix = "@secret/keys/";
    private const string KeyDeletionQuestion =
        "This is a Data Protection key. Without it, its users are logged out, and what it has encrypted is lost. Delete it?";

    public static Command[] CreateAll(CliHost host) =>
        [CreateList(host), CreateGet(host), CreatePut(host), CreateDelete(host), PruneCommand.Create(host), CreateAcceptLoss(host)];

    private static Command CreateList(CliHost host)
    {
        var prefix = new Argument<string>("PREFIX") { Description = "List only names with this prefix.", Arity = ArgumentArity.ZeroOrOne };
        return new Command("list", "List the checkpoints.") { prefix }.WithClient(host, async (context, parse, daemon, cancellationToken) =>
        {
            var all = (await daemon.Checkpoints.ListAsync(parse.GetValue(prefix) ?? "", cancellationToken)).Select(CheckpointJson.From);
            context.WriteResult(() => new CheckpointListJson(all), () => Draw(all, host.Terminal));
        });
    }

    private static Command CreateGet(CliHost host)
    {
        var name = CreateNameArgument();
        return new Command("get", "Print the value of a checkpoint. Exits 4 if it does not exist.") { name }
            .WithClient(host, async (context, parse, daemon, cancellationToken) =>
            {
                var found = await RequireAsync(daemon, parse.GetRequiredValue(name), cancellationToken);
                var json = CheckpointJson.From(found);
                if (context.Json || host.Terminal.SupportsRedraw) context.WriteResult(() => json, FormatValue(json));
                else await host.OutputStream.WriteAsync(found.Value, cancellationToken);
            });
    }

    private static Command CreatePut(CliHost host)
    {
        var (name, version, token) = (CreateNameArgument(), CreateVersionOption(), CreateTokenOption());
        var value = new Argument<string>("VALUE") { Description = "The value, at most 2 KiB. With -, it is read from standard input." };
        value.Validators.Add(static result => ServiceCommands.Validate(result, static text =>
            text.StartsWith("--", StringComparison.Ordinal) ? $"{text} is not an option; pass such a value on standard input" : null));
        return new Command("put", "Create or replace a checkpoint.") { name, value, version, token }
            .WithClient(host, async (context, parse, daemon, cancellationToken) =>
            {
                var key = parse.GetRequiredValue(name);
                var bytes = await ReadValueAsync(host, parse.GetRequiredValue(value), cancellationToken);
                var found = await daemon.Checkpoints.GetAsync(key, cancellationToken);
                ReplicaLists.ThrowIfReplicasAreListed(found);
                ReplicaLists.ThrowIfReserved(key);
                var expected = parse.GetValue(version) ?? found?.Version ?? 0;
                var written = await daemon.Checkpoints.PutAsync(key, bytes, expected, parse.GetValue(token), cancellationToken);
                context.WriteResult(() => CheckpointJson.From(written), $"stored {key} as version {written.Version}");
            });
    }

    private static Command CreateDelete(CliHost host)
    {
        var (name, version, token) = (CreateNameArgument(), CreateVersionOption(), CreateTokenOption());
        var yes = new Option<bool>("--yes") { Description = "Delete a Data Protection key without asking for confirmation." };
        return new Command("delete", "Delete a checkpoint. Exits 4 if it does not exist.") { name, version, token, yes }
            .WithClient(host, async (context, parse, daemon, cancellationToken) =>
            {
                var found = await RequireAsync(daemon, parse.GetRequiredValue(name), cancellationToken);
                ReplicaLists.ThrowIfReplicasAreListed(found);
                if (found.Name.StartsWith(KeyRingPrefix, StringComparison.Ordinal) && !parse.GetValue(yes))
                    await Prompt.RequireConfirmationAsync(context, KeyDeletionQuestion, cancellationToken);
                await daemon.Checkpoints.DeleteAsync(
                    found.Name, parse.GetValue(version) ?? found.Version, parse.GetValue(token), cancellationToken);
                context.WriteResult(() => new CheckpointDeletionJson(found.Name), $"deleted {found.Name}");
            });
    }

    private static Command CreateAcceptLoss(CliHost host)
    {
        var yes = new Option<bool>("--yes") { Description = "Do not ask for confirmation." };
        return new Command(
            "accept-loss",
            "Continue without the nodes that checkpoints wait for. Later writes on those nodes are lost for good, and all tokens are "
            + "cleared. Changes nothing while checkpoints are available.") { yes }
            .WithClient(host, async (context, parse, daemon, cancellationToken) =>
            {
                if (!parse.GetValue(yes))
                    await Prompt.RequireConfirmationAsync(context, "Checkpoints may go back to older values. Continue?", cancellationToken);
                var response = await daemon.CallAsync(
                    "Accepting a loss of checkpoints",
                    call => daemon.RawCheckpointService.AcceptCheckpointLossAsync(new AcceptCheckpointLossRequest(), call),
                    cancellationToken);
                context.WriteResult(
                    () => new CheckpointLossJson(response.Accepted),
                    response.Accepted
                        ? "checkpoints continue from the newest values on the nodes that are present"
                        : "checkpoints are available, so nothing was changed");
            });
    }

    /// <summary>Runs a command that uses checkpoints, and translates their errors.</summary>
    public static Command WithClient(
        this Command command, CliHost host, Func<CommandContext, ParseResult, MembershipClient, CancellationToken, Task> run) =>
        command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(
                context.Socket, cancellationToken, options => options.CallTimeout = context.Timeout);
            try
            {
                await run(context, parse, daemon, cancellationToken);
                return ExitCode.Ok;
            }
            catch (MembershipException failure) when (CheckpointException.FindError(failure.ErrorCode) is { } error)
            {
                throw new CliException(GetEntry(error), failure, ("detail", failure.Detail.TrimEnd('.')));
            }
        });

    private static ErrorEntry GetEntry(CheckpointError error) => error switch
    {
        CheckpointError.Conflict => ErrorCatalogue.CheckpointConflict,
        CheckpointError.Fenced => ErrorCatalogue.CheckpointFenced,
        CheckpointError.Full => ErrorCatalogue.CheckpointsFull,
        CheckpointError.Unavailable => ErrorCatalogue.CheckpointsUnavailable,
        _ => ErrorCatalogue.CheckpointOutcomeUnknown,
    };

    private static Argument<string> CreateNameArgument()
    {
        var name = new Argument<string>("NAME") { Description = "The name of the checkpoint." };
        name.Validators.Add(static result => ServiceCommands.Validate(result, Check));
        return name;

        static string? Check(string text) => Encoding.UTF8.GetByteCount(text) is > 0 and <= LockClient.NameBytesMax
            ? null
            : $"a checkpoint name must be 1 to {LockClient.NameBytesMax} bytes long";
    }

    private static Option<ulong?> CreateVersionOption() =>
        new("--if-version") { Description = "Fail unless this is the current version (0: it does not exist).", HelpName = "N" };

    private static Option<ulong> CreateTokenOption() =>
        new("--token") { Description = "A fencing token, which must be at least the stored one.", HelpName = "N" };

    private static async Task<Checkpoint> RequireAsync(MembershipClient daemon, string name, CancellationToken cancellationToken) =>
        await daemon.Checkpoints.GetAsync(name, cancellationToken)
        ?? throw new CliException(ErrorCatalogue.NoSuchCheckpoint, ("name", name));

    private static async Task<byte[]> ReadValueAsync(CliHost host, string argument, CancellationToken cancellationToken)
    {
        if (argument != "-") return Encoding.UTF8.GetBytes(argument);
        var bytes = new byte[Checkpoint.ValueBytesMax + 1];
        var length = await host.Input.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, cancellationToken);
        return length < bytes.Length
            ? bytes[..length]
            : throw new CliException(ErrorCatalogue.CheckpointsFull, ("detail", $"the input exceeds {Checkpoint.ValueBytesMax} bytes"));
    }

    private static string FormatValue(CheckpointJson checkpoint) => checkpoint.Value ?? $"base64:{checkpoint.ValueBase64}";

    private static Screen Draw(IEnumerable<CheckpointJson> checkpoints, Terminal terminal)
    {
        var table = new Table("NAME", "VERSION", "TOKEN", "VALUE");
        foreach (var each in checkpoints)
            table.AddRow(
                new StyledSpan(each.Name), new StyledSpan(each.Version), new StyledSpan(each.Token),
                new StyledSpan(Printable.Escape(FormatValue(each), ListedCharactersMax) + (each.MayBeStale ? " (may be stale)" : "")));
        return table.ToScreen(terminal);
    }
}
