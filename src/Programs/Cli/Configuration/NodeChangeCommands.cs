using System.CommandLine;
using System.Globalization;
using Membership.Changes;
using Membership.Changes.Editing;
using Membership.Cli.Status;
using Membership.Configuration;
using Membership.Import;
using Membership.Settings;
using Membership.Text;

namespace Membership.Cli.Configuration;

/// <summary>
/// Implements <c>mbr node add</c> and <c>mbr node remove</c>, which edit the node list. A managed node applies the result on all nodes.
/// Any other node writes its own file and prints the remaining steps, without contacting a daemon.
/// </summary>
internal static class NodeChangeCommands
{
    private const uint IdMax = ushort.MaxValue;

    /// <summary>Builds <c>node add</c>.</summary>
    public static Command CreateAddCommand(CliHost host)
    {
        var name = new Argument<string>("NAME") { Description = "The node name, usually its host name." };
        var addresses = new Argument<string[]>("ADDRESS")
        {
            Description = "One address per cluster link, starting with link A. Add a port if it differs from that of the other nodes.",
            Arity = ArgumentArity.OneOrMore,
        };
        var id = new Option<uint?>("--id") { Description = "The node id (default: the highest id ever assigned, plus 1).", HelpName = "N" };
        var votes = new Option<ulong?>("--votes") { Description = "The number of votes of the node (default: 1).", HelpName = "N" };
        var command = new Command(
            "add",
            "Add a node to the configuration. A managed cluster applies the change on all nodes. "
            + "Otherwise, copy the files that this command lists, and run mbr config reload.") { name, addresses, id, votes };
        return WithEdit(command, host, (parse, file, text) =>
        {
            var requestedName = parse.GetRequiredValue(name);
            if (!NodeListRules.IsValidName(requestedName))
                throw new CliException(ErrorCatalogue.BadName, ("option", name.Name), ("value", requestedName));
            var node = new NodeListEntry(
                requestedName,
                parse.GetValue(id) is { } number ? OptionValues.RequireInRange(id.Name, number, 1U, IdMax) : text.ChooseId(requestedName),
                NodeAddressParser.Read(requestedName, parse.GetRequiredValue(addresses), text.Nodes),
                parse.GetValue(votes) is { } count
                    ? OptionValues.RequireInRange(votes.Name, count, 0UL, QuorumCommands.VotesPerNodeMax)
                    : null);
            var after = text.With(node).Text;
            return new NodeListChange(
                "added", node, after, NodeChangeInstructions.AfterAdding(file, new NodeList(file, after), node),
                [$"to set up {node.Name}, run: mbr cluster invite --node {node.Name}"]);
        });
    }

    /// <summary>Builds <c>node remove</c>.</summary>
    /// <param name="lockOut">Rotates the key that the named host has, and returns the step that remains for the operator.</param>
    public static Command CreateRemoveCommand(
        CliHost host, Func<ManagedConfigurationClient, string, CancellationToken, Task<string>> lockOut)
    {
        var name = new Argument<string>("NAME") { Description = "The name or id of the node." };
        var command = new Command(
            "remove",
            "Remove a node from the configuration. A managed cluster applies the change, and rotates its key if that node is down. "
            + "Otherwise, follow the steps that this command lists before you stop the node's daemon.") { name };
        return WithEdit(command, host, (parse, file, text) =>
        {
            var node = FindNode(text.Nodes, parse.GetRequiredValue(name));
            var after = NodeRemoval.Apply(text, node);
            return new NodeListChange(
                "removed", node, after, NodeChangeInstructions.AfterRemoving(file, new NodeList(file, after), node),
                [$"on {node.Name}, run: mbr cluster leave --force", DescribeRotation(node.Name)])
            { FinishAsync = FinishAsync };

            // A rotation would cut a running node off with its clients, and perhaps with checkpoints that it has yet to hand over.
            async Task<string> FinishAsync(ManagedConfigurationClient client, CancellationToken token) =>
                (await client.Context.ReadStatusAsync(client.Daemon, token)).View?.Members.Any(member => member.Node == node.Id) == true
                    ? $"{DescribeRotation(node.Name)}; the key was not rotated, because {node.Name} is still running"
                    : await lockOut(client, node.Name, token);
        });
    }

    /// <summary>Returns the step that remains while the key of a former node is valid.</summary>
    public static string DescribeRotation(string host) => $"run mbr key rotate and change the passwords, because {host} still has them";

    private static Command WithEdit(Command command, CliHost host, Func<ParseResult, string, NodeList, NodeListChange> edit)
    {
        var config = new Option<string>("--config")
        {
            Description = "The configuration file.",
            HelpName = "FILE",
            DefaultValueFactory = static _ => ConfigCommands.DefaultFile,
        };
        command.Options.Add(config);
        return ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            var file = parse.GetRequiredValue(config);
            if (context.SocketOption is null && !new ManagedDirectory(Path.GetFullPath(file)).IsManaged)
            {
                var before = AtomicallyEditedFile.Read(file);
                var local = edit(parse, file, new NodeList(file, before.Text));
                await ValidateAndSaveAsync(context, file, before, local, options.IsDryRun, cancellationToken);
                return;
            }

            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var start = await client.ReadBaseAsync([], cancellationToken);
            if (parse.GetResult(config) is { Implicit: false } && Path.GetFullPath(file) != start.File)
                throw new CliException(
                    ErrorCatalogue.InvalidCommandLine, ("problem", $"the daemon at {context.Socket} uses {start.File}, not {file}"),
                    ("help", $"{context.ClientName} --help"));
            var edited = edit(parse, start.File, new NodeList(start.Edit()) { HighestKnownId = start.HighestNodeId });
            var change = new ConfigurationChange(edited.Text, start);
            await new ApplyWorkflow(client, options, change)
            {
                NextSteps = edited.ManagedNextSteps,
                FinishAsync = edited.FinishAsync is { } finish
                    ? async () => [.. edited.ManagedNextSteps.SkipLast(1), await finish(client, cancellationToken)]
                    : null,
            }.RunAsync(cancellationToken);
        });
    }

    private static async Task ValidateAndSaveAsync(
        CommandContext context,
        string file,
        AtomicallyEditedFile before,
        NodeListChange change,
        bool isDryRun,
        CancellationToken cancellationToken)
    {
        var host = context.Host;
        await ConfigurationEditValidator.ValidateAsync(file, before, change.Text, cancellationToken);
        foreach (var warning in AddedWarnings.List(
            ConfigurationReader.Read(file, before.Encode(before.Text), null),
            ConfigurationReader.Read(file, before.Encode(change.Text), null)))
            context.Warn(warning.ToString());
        if (!isDryRun)
            before.Replace(change.Text);
        var lines = RedactedDiff.HideSecrets(LineChange.Diff(before.Text, change.Text), before.Text, change.Text);
        if (context.Json)
            await host.Out.WriteLineAsync(JsonText.Format(ToJson(file, !isDryRun, change, lines)));
        else
            foreach (var line in isDryRun ? lines.Select(static line => line.ToString()) : FormatSummary(file, change))
                await host.Out.WriteLineAsync(Escape.ForTerminal(line));
    }

    private static IEnumerable<string> FormatSummary(string file, NodeListChange change)
    {
        yield return $"{change.Verb} {change.Node.Name} (id {change.Node.Id}, {string.Join(' ', change.Node.Links)}) "
            + $"{(change.Verb == "added" ? "to" : "from")} {file}";
        yield return "next:";
        foreach (var (index, step) in change.NextSteps.Index())
            yield return $"  {index + 1}. {step}";
    }

    private static NodeListChangeJson ToJson(string file, bool isWritten, NodeListChange change, IReadOnlyList<LineChange> lines)
    {
        var (node, isAdded) = (NodeListEntryJson.From(change.Node), change.Verb == "added");
        return new NodeListChangeJson(
            Path.GetFullPath(file), isWritten, Added: isAdded ? node : null, Removed: isAdded ? null : node,
            lines.Select(LineChangeJson.From), change.NextSteps);
    }

    private static NodeListEntry FindNode(IReadOnlyList<NodeListEntry> nodes, string requestedName) =>
        nodes.FirstOrDefault(node => node.Name == requestedName)
        ?? nodes.FirstOrDefault(node => node.Id.ToString(CultureInfo.InvariantCulture) == requestedName)
        ?? throw new CliException(
            ErrorCatalogue.NoSuchNode, ("node", requestedName), ("names", string.Join(", ", nodes.Select(static node => node.Name))));

    private sealed record NodeListChange(
        string Verb, NodeListEntry Node, string Text, IReadOnlyList<string> NextSteps, IReadOnlyList<string> ManagedNextSteps)
    {
        /// <summary>Tries the last of the <see cref="ManagedNextSteps"/>, and returns what remains of it.</summary>
        public Func<ManagedConfigurationClient, CancellationToken, Task<string>>? FinishAsync { get; init; }
    }
}
