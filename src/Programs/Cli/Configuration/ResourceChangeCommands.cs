using System.CommandLine;
using Membership.Changes;
using Membership.Changes.Editing;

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
            var start = await client.ReadBaseAsync(parse.GetValue(settings) ?? [], cancellationToken);
            var change = new ConfigurationChange(start.Edit().WithResource(resource).Text, start) { NamedResource = resourceName };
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
            var start = await client.ReadBaseAsync(parse.GetValue(settings) ?? [], cancellationToken);
            var edited = start.Edit().WithSettings(parse.GetRequiredValue(name), changed, removed);
            var change = new ConfigurationChange(edited.Text, start) { NamedResource = parse.GetRequiredValue(name) };
            await new ApplyWorkflow(client, options, change).RunAsync(cancellationToken);
        });
    }

    /// <summary>Builds <c>resource remove</c>.</summary>
    public static Command CreateRemoveCommand(CliHost host)
    {
        var name = new Argument<string>("RESOURCE") { Description = "The name of the resource." };
        var command = new Command("remove", "Stop a resource and remove it from the configuration of a managed cluster.") { name };
        return ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var start = await client.ReadBaseAsync([], cancellationToken);
            var text = start.Edit().WithoutResource(parse.GetRequiredValue(name)).Text;
            var change = new ConfigurationChange(text, start) { NamedResource = parse.GetRequiredValue(name), RemovesNamedResource = true };
            await new ApplyWorkflow(client, options, change).RunAsync(cancellationToken);
        });
    }

    private static CliException CreateSetError(string problem) =>
        new(ErrorCatalogue.InvalidCommandLine, ("problem", problem), ("help", "mbr resource set --help"));
}
