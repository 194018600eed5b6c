using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using Membership.Cli.Status;

namespace Membership.Cli.Configuration;

/// <summary>
/// Implements <c>mbr node add</c> and <c>mbr node remove</c>, which edit the node list in the configuration file and print the remaining
/// steps. They do not contact a running daemon.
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
        var options = new ChangeOptions();
        var command = new Command(
            "add",
            "Add a node to the configuration file and list the files to copy to each node. The change is validated before it is written. "
            + "Apply it with mbr config reload.") { name, addresses, id, votes };
        options.AddTo(command);
        command.SetAction((parse, cancellationToken) =>
        {
            var file = parse.GetRequiredValue(options.File);
            var before = AtomicallyEditedFile.Read(file);
            var text = new NodeListEditor(file, before.Text);
            var requestedName = parse.GetRequiredValue(name);
            if (!ConfigInitCommand.IsValidName(requestedName))
                throw new CliException(ErrorCatalogue.BadName, ("option", name.Name), ("value", requestedName));
            var node = new NodeListEntry(
                requestedName,
                parse.GetValue(id) is { } number ? OptionValues.RequireInRange(id.Name, number, 1U, IdMax) : text.ChooseId(requestedName),
                NodeAddressParser.Read(requestedName, parse.GetRequiredValue(addresses), text.ListedNodes),
                parse.GetValue(votes) is { } count
                    ? OptionValues.RequireInRange(votes.Name, count, 0UL, QuorumCommands.VotesPerNodeMax)
                    : null);
            var after = text.WithNode(node);
            return ValidateAndSaveAsync(
                host, parse, options, before, after,
                new NodeListChange("added", node, NodeChangeInstructions.AfterAdding(file, new NodeListEditor(file, after), node)),
                cancellationToken);
        });
        return command;
    }

    /// <summary>Builds <c>node remove</c>.</summary>
    public static Command CreateRemoveCommand(CliHost host)
    {
        var name = new Argument<string>("NAME") { Description = "The name or id of the node." };
        var options = new ChangeOptions();
        var command = new Command(
            "remove",
            "Remove a node from the configuration file and list the steps to take before stopping its daemon. "
            + "The change is validated before it is written. Apply it with mbr config reload.") { name };
        options.AddTo(command);
        command.SetAction((parse, cancellationToken) =>
        {
            var file = parse.GetRequiredValue(options.File);
            var before = AtomicallyEditedFile.Read(file);
            var text = new NodeListEditor(file, before.Text);
            var node = FindNode(text.ListedNodes, parse.GetRequiredValue(name));
            var after = text.WithoutNode(node);
            return ValidateAndSaveAsync(
                host, parse, options, before, after,
                new NodeListChange("removed", node, NodeChangeInstructions.AfterRemoving(file, new NodeListEditor(file, after), node)),
                cancellationToken);
        });
        return command;
    }

    private static async Task<int> ValidateAndSaveAsync(
        CliHost host,
        ParseResult parse,
        ChangeOptions options,
        AtomicallyEditedFile before,
        string after,
        NodeListChange change,
        CancellationToken cancellationToken)
    {
        var file = parse.GetRequiredValue(options.File);
        await ConfigurationEditValidator.ValidateAsync(host, file, before, after, cancellationToken);
        var isDryRun = parse.GetValue(options.DryRun);
        if (!isDryRun)
            before.Replace(after);
        var lines = LineChange.Diff(before.Text, after);
        if (parse.GetValue(options.Json))
            await host.Out.WriteLineAsync(JsonText.FormatObject(json => WriteJson(json, file, !isDryRun, change, lines)));
        else
            foreach (var line in isDryRun ? lines.Select(static line => line.ToString()) : FormatSummary(file, change))
                await host.Out.WriteLineAsync(Escape.ForTerminal(line));
        return ExitCode.Ok;
    }

    private static IEnumerable<string> FormatSummary(string file, NodeListChange change)
    {
        yield return $"{change.Verb} {change.Node.Name} (id {change.Node.Id}, {string.Join(' ', change.Node.Links)}) "
            + $"{(change.Verb == "added" ? "to" : "from")} {file}";
        yield return "next:";
        foreach (var (index, step) in change.NextSteps.Index())
            yield return $"  {index + 1}. {step}";
    }

    private static void WriteJson(Utf8JsonWriter json, string file, bool isWritten, NodeListChange change, IReadOnlyList<LineChange> lines)
    {
        json.WriteString("file", Path.GetFullPath(file));
        json.WriteBoolean("written", isWritten);
        json.WriteStartObject(change.Verb);
        json.WriteString("name", change.Node.Name);
        json.WriteNumber("id", change.Node.Id);
        json.WriteArray("links", change.Node.Links, link => json.WriteStringValue(link.ToString()));
        json.WriteNumber("votes", change.Node.Votes ?? 1);
        json.WriteEndObject();
        json.WriteObjects("lines", lines, line =>
        {
            json.WriteNumber("line", line.Number);
            json.WriteString(line.IsAdded ? "new" : "old", line.Text);
        });
        json.WriteArray("next", change.NextSteps, json.WriteStringValue);
    }

    private static NodeListEntry FindNode(IReadOnlyList<NodeListEntry> nodes, string requestedName) =>
        nodes.FirstOrDefault(node => node.Name == requestedName)
        ?? nodes.FirstOrDefault(node => node.Id.ToString(CultureInfo.InvariantCulture) == requestedName)
        ?? throw new CliException(
            ErrorCatalogue.NoSuchNode, ("node", requestedName), ("names", string.Join(", ", nodes.Select(static node => node.Name))));

    private sealed record NodeListChange(string Verb, NodeListEntry Node, IReadOnlyList<string> NextSteps);

    /// <summary>The options shared by <c>node add</c> and <c>node remove</c>.</summary>
    private sealed class ChangeOptions
    {
        public Option<string> File { get; } = new("--config")
        {
            Description = "The configuration file.",
            HelpName = "FILE",
            DefaultValueFactory = static _ => ConfigCommands.DefaultFile,
        };

        public Option<bool> DryRun { get; } =
            new("--dry-run") { Description = "Validate the change and show the changed lines without writing the file." };

        public Option<bool> Json { get; } = new("--json") { Description = "Write JSON instead of text." };

        public void AddTo(Command command)
        {
            command.Options.Add(File);
            command.Options.Add(DryRun);
            command.Options.Add(Json);
        }
    }
}
