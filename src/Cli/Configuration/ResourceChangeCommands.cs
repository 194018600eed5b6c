using System.CommandLine;
using Membership.ResourceTypes;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr resource add</c> and <c>mbr resource remove</c>, which edit the managed configuration.</summary>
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
}
