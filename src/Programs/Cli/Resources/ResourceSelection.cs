using System.CommandLine;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>The arguments that select one resource, its group, the resources of a node, or all resources.</summary>
internal sealed class ResourceSelection
{
    private readonly Argument<string?> _name = new("RESOURCE")
    {
        Description = "The resource name in the configuration, or NAME@NODE for one of its copies.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private readonly Option<bool> _group = new("--group") { Description = "Include the resource's whole colocation group." };
    private readonly Option<bool> _all = new("--all") { Description = "Select all resources." };

    private readonly Option<string?> _node = new("--node")
    {
        Description = "Select the resources that are on this node now (name or ID).",
        HelpName = "NODE",
    };

    /// <summary>Adds the arguments to a command.</summary>
    public ResourceSelection(Command command)
    {
        command.Add(_name);
        command.Add(_group);
        command.Add(_node);
        command.Add(_all);
        command.Validators.Add(result =>
        {
            var hasName = result.GetResult(_name) is { Tokens.Count: > 0 };
            bool[] choices = [hasName, result.GetResult(_node) is not null, result.GetValue(_all)];
            if (choices.Count(static isChosen => isChosen) != 1 || (result.GetValue(_group) && !hasName))
                result.AddError("Specify one of RESOURCE, RESOURCE --group, --node NODE and --all.");
        });
    }

    /// <summary>Returns the name if the command concerns only that resource, and otherwise null.</summary>
    public string? FindSingle(ParseResult parse, ResourceTable table) =>
        parse.GetValue(_name) is { } name && !parse.GetValue(_group) ? ResourceTableReader.RequireResource(table, name) : null;

    /// <summary>Returns the selected resources, each after those that it runs with.</summary>
    public List<ResourceStatus> List(ParseResult parse, ResourceTable table)
    {
        var byName = table.Resources.ToDictionary(static each => each.Name);
        IEnumerable<ResourceStatus> selected = table.Resources;
        if (parse.GetValue(_name) is { } name)
        {
            var group = GetGroup(ResourceTableReader.FindResource(table, name));
            selected = selected.Where(each => GetGroup(each) == group);
        }
        else if (parse.GetValue(_node) is { } nameOrId)
        {
            // A resource on hold has no owner after a stop by hand or a reboot, but still belongs to its node.
            var node = ResourceTableReader.FindNode(table, nameOrId).Node;
            selected = selected.Where(each => (each.Owner != 0 ? each.Owner : each.HeldOn != 0 ? each.HeldOn : each.Wanted) == node);
        }

        return [.. selected.OrderBy(static each => each.CopyOf.Length == 0).ThenBy(GetDepth)];

        string GetGroup(ResourceStatus each) => each.CopyOf.Length > 0 ? each.CopyOf : ResourceTableReader.FindGroupHead(table, each).Name;

        int GetDepth(ResourceStatus each) => byName.TryGetValue(each.With, out var leader) ? GetDepth(leader) + 1 : 0;
    }
}
