using Google.Protobuf;
using Membership.Cli.Resources;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.WhatIf;

/// <summary>
/// One hypothetical event of <c>mbr whatif</c>, such as a power loss or a resource move, with the texts that describe it.
/// </summary>
/// <param name="Request">The event as sent to the daemon's simulation.</param>
/// <param name="Title">A clause that describes the event, such as <c>n1 loses power</c>.</param>
/// <param name="Command">The command that performs the event, or null if it is not an operator action.</param>
/// <param name="UndoCommand">The command that reverts the event, or null if there is none.</param>
internal sealed record WhatIfEvent(Supposition Request, string Title, string? Command = null, string? UndoCommand = null)
{
    /// <summary>The accepted event syntax, as shown in help and error messages.</summary>
    public const string Syntax = "power NODE, cable NODE/LINK, path NODE NODE, pause NODE DURATION, back NODE, witness, standby NODE, "
        + "online NODE, move RESOURCE [NODE], stop RESOURCE, start RESOURCE or file NEW.yaml";

    /// <summary>Parses the comma-separated events of a command line.</summary>
    public static IReadOnlyList<WhatIfEvent> ParseAll(IReadOnlyList<string> words, ResourceTable table) =>
        [
            .. string.Join(' ', words)
                .Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                .Select(each => Parse(each, table)),
        ];

    /// <summary>Adds the command that applies a file, which depends on the daemon's answer.</summary>
    public WhatIfEvent WithAdvice(ApplyMethod method) => Request.File is not { Name: var name } ? this : this with
    {
        Command = method == ApplyMethod.Apply
            ? $"mbr config apply {Printable.QuoteForShell(name)}"
            : "mbr config reload   # after copying the file to every node",
    };

    private static WhatIfEvent Parse(string text, ResourceTable table)
    {
        var words = text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return words switch
        {
            ["power", var node] =>
                ForNode(FindNode(node), static found => new Supposition { Power = found.Node }, static name => $"{name} loses power"),
            ["back", var node] =>
                ForNode(FindNode(node), static found => new Supposition { Back = found.Node }, static name => $"{name} comes back"),
            ["cable", var cable] when cable.Split('/') is [var node, var link] =>
                ForNode(
                    FindNode(node),
                    found => new Supposition { Cable = new SupposedCable { Node = found.Node, Link = link.ToUpperInvariant() } },
                    name => $"link {link.ToUpperInvariant()} of {name} fails"),
            ["path", var node, var other] when FindNode(node).Node != FindNode(other).Node => ForNode(
                FindNode(node),
                found => new Supposition { Path = new SupposedPath { Node = found.Node, OtherNode = FindNode(other).Node } },
                name => $"{name} and {FindNode(other).Name} lose contact"),
            ["pause", var node, var time] when DurationAndSizeText.TryParseDuration(time, out var duration) => ForNode(
                FindNode(node),
                found => new Supposition { Pause = new() { Node = found.Node, DurationMs = (ulong)duration.TotalMilliseconds } },
                name => $"{name} pauses for {time}"),
            ["witness"] => new WhatIfEvent(new Supposition { Witness = true }, "the witness is lost"),
            ["standby", var node] => ForStandby(FindNode(node), isOn: true),
            ["online", var node] => ForStandby(FindNode(node), isOn: false),
            ["move", var name] => ForResourceAction(name, ResourceAction.Move, "moves to its best node", $"mbr resource move {name}", null),
            ["move", var name, var node] => ForMove(FindResource(name), FindNode(node)),
            ["stop", var name] => ForResourceAction(
                RequireResource(name), ResourceAction.Stop, "is stopped", $"mbr resource stop {name}", $"mbr resource start {name}"),
            ["start", var name] => ForResourceAction(
                RequireResource(name), ResourceAction.Start, "is started", $"mbr resource start {name}", $"mbr resource stop {name}"),
            ["file", ..] => ForConfigurationFile(text["file".Length..].Trim()),
            _ => throw new CliException(
                ErrorCatalogue.InvalidCommandLine, ("problem", $"\"{text}\" is not a valid scenario; expected {Syntax}"),
                ("help", "mbr whatif --help")),
        };

        ResourceNode FindNode(string nameOrId) => ResourceTableReader.FindNode(table, nameOrId);

        string RequireResource(string name) => ResourceTableReader.RequireResource(table, name);

        ResourceStatus FindResource(string nameOrId) => ResourceTableReader.FindResource(table, nameOrId);

        WhatIfEvent ForMove(ResourceStatus resource, ResourceNode to) => new(
            new Supposition { Act = new ActOnResourceRequest { Name = resource.Name, Action = ResourceAction.Move, Node = to.Node } },
            $"{resource.Name} moves to {to.Name}",
            $"mbr resource move {resource.Name} {to.Name}",
            $"mbr resource move {resource.Name}{(new ResourceFormatter(table).GetNodeName(resource.Owner) is { } owner ? $" {owner}" : "")}");
    }

    private static WhatIfEvent ForConfigurationFile(string name)
    {
        try
        {
            var file = new SupposedFile { Name = name, Yaml = ByteString.CopyFrom(System.IO.File.ReadAllBytes(name)) };
            return new WhatIfEvent(new Supposition { File = file }, $"all nodes use {name}");
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, unreadable, ("file", name), ("detail", unreadable.Message.TrimEnd('.')));
        }
    }

    private static WhatIfEvent ForNode(ResourceNode node, Func<ResourceNode, Supposition> createRequest, Func<string, string> title) =>
        new(createRequest(node), title(node.Name));

    private static WhatIfEvent ForStandby(ResourceNode node, bool isOn)
    {
        string[] verbs = isOn ? ["standby", "online"] : ["online", "standby"];
        return new WhatIfEvent(
            new Supposition { Standby = new SetNodeStandbyRequest { Node = node.Node, Standby = isOn } },
            isOn ? $"{node.Name} goes into standby" : $"{node.Name} leaves standby", $"mbr node {verbs[0]} {node.Name}",
            $"mbr node {verbs[1]} {node.Name}");
    }

    private static WhatIfEvent ForResourceAction(string name, ResourceAction action, string title, string command, string? undo) =>
        new(new Supposition { Act = new ActOnResourceRequest { Name = name, Action = action } }, $"{name} {title}", command, undo);
}
