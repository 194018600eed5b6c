using System.CommandLine;
using Membership.Configuration;
using Membership.ResourceTypes;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr resource add</c>, <c>set</c> and <c>remove</c>, which edit the managed configuration.</summary>
internal static class ResourceChangeCommands
{
    /// <summary>Builds <c>resource add</c>.</summary>
    public static Command CreateAddCommand(CliHost host)
    {
        var name = new Argument<string>("NAME") { Description = "The name of the new resource." };
        var type = new Argument<string>("TYPE") { Description = "The resource type, such as ip, systemd, process, mount or ocf." };
        var settings = new Argument<string[]>("SETTING")
        {
            Description = "KEY=VALUE, with a key of the configuration file: unit=nginx, health.http=URL or 'prefer=[n1, n2]'.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var command = new Command(
            "add",
            "Add a resource to a managed cluster, and wait until it runs. Example: mbr resource add web-ip ip address=10.0.0.100/24")
        { name, type, settings };
        return ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            var (resourceName, resourceType) = (parse.GetRequiredValue(name), parse.GetRequiredValue(type));
            var resource = ResourceDefinition.Parse(resourceName, resourceType, parse.GetValue(settings) ?? []);
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var start = await client.ReadBaseAsync(cancellationToken);
            var change = new ConfigurationChange(new ResourceListEditor(start.File, start.Text).WithResource(resource), start)
            {
                // A consumer starts only when its application connects.
                AddedResource = ResourceDescriptor.Named(resourceType).RunsInClient ? null : resourceName,
            };
            await new ApplyWorkflow(client, options, change).RunAsync(cancellationToken);
        });
    }

    /// <summary>Builds <c>resource set</c>.</summary>
    public static Command CreateSetCommand(CliHost host)
    {
        var name = new Argument<string>("RESOURCE") { Description = "The name of the resource." };
        var settings = new Argument<string[]>("SETTING")
        {
            Description = "KEY=VALUE, as for mbr resource add. The other keys keep their values.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var unset = new Option<string[]>("--unset") { Description = "Remove a key, so that its default applies.", HelpName = "KEY" };
        var command = new Command("set", "Change the settings of a resource in a managed cluster.") { name, settings, unset };
        return ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            var changed = (parse.GetValue(settings) ?? []).Select(ResourceDefinition.ParseSetting).ToList();
            var removed = parse.GetValue(unset) ?? [];
            if (changed.Count + removed.Length == 0) throw CreateSetError("give at least one KEY=VALUE or --unset KEY");
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var start = await client.ReadBaseAsync(cancellationToken);
            string[] resource = ["resources", parse.GetRequiredValue(name)];
            var editor = SetResource(start.File, start.Text, resource[1], changed, removed);
            var isConsumer = editor.Find([.. resource, "type"]) is ScalarSpan type && ResourceDescriptor.Named(type.Text).RunsInClient;
            var change = new ConfigurationChange(editor.Text, start) { AddedResource = isConsumer ? null : resource[1] };
            await new ApplyWorkflow(client, options, change).RunAsync(cancellationToken);
        });
    }

    /// <summary>Removes and then sets keys of one resource in the text of a file.</summary>
    public static SettingEditor SetResource(
        string file, string text, string name, IEnumerable<ResourceDefinition.Setting> changed, IEnumerable<string> removed)
    {
        new ResourceListEditor(file, text).Require(name);
        var editor = new SettingEditor(file, text);
        foreach (var key in removed)
        {
            string[] path = ["resources", name, .. key.Split('.')];
            editor = editor.Find(path) is null ? throw CreateSetError($"{name} does not set {key}") : editor.With(path, null);
        }

        return changed.Aggregate(editor, (each, setting) => each.With(["resources", name, .. setting.Path], setting.Value));
    }

    /// <summary>Builds <c>resource remove</c>.</summary>
    public static Command CreateRemoveCommand(CliHost host)
    {
        var name = new Argument<string>("RESOURCE") { Description = "The name of the resource." };
        var command = new Command("remove", "Stop a resource and remove it from the configuration of a managed cluster.") { name };
        return ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var start = await client.ReadBaseAsync(cancellationToken);
            var text = new ResourceListEditor(start.File, start.Text).WithoutResource(parse.GetRequiredValue(name));
            var change = new ConfigurationChange(text, start) { RemovedResource = parse.GetRequiredValue(name) };
            await new ApplyWorkflow(client, options, change).RunAsync(cancellationToken);
        });
    }

    private static CliException CreateSetError(string problem) =>
        new(ErrorCatalogue.InvalidCommandLine, ("problem", problem), ("help", "mbr resource set --help"));
}
