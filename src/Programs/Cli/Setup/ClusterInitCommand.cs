using System.CommandLine;
using System.Net;
using System.Text;
using Membership.Cli.Access;
using Membership.Cli.Configuration;
using Membership.Import;

namespace Membership.Cli.Setup;

/// <summary>Implements <c>mbr cluster init</c>, which makes this host the first node of a managed cluster.</summary>
internal static class ClusterInitCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var clusterName = new Argument<string>("CLUSTER") { Description = "The name of the new cluster." };
        var unlessMember = new Option<bool>("--unless-member")
        {
            Description = "Change nothing and exit with 0 if this host is already this node of the cluster.",
        };
        var command = new Command("init", "Create a cluster with this host as its first node, and start the node.")
        {
            clusterName, unlessMember,
        };
        var options = new HostOptions(command);
        return command.WithSystemDaemon(host, async (context, parse, cancellationToken) =>
        {
            var facts = host.InspectLocalHost();
            var cluster = HostOptions.RequireName(clusterName.Name, parse.GetRequiredValue(clusterName));
            using var setup = options.Service.OpenSetup(context, parse, isWitness: false);
            var (name, addresses) = (options.GetName(parse, facts), options.GetAddresses(parse));
            if (parse.GetValue(unlessMember) && ExistingMember.Find(setup, cluster, name, addresses) is { } member)
            {
                string[] links = [.. member.Links.Select(static link => link.ToString())];
                context.WriteResult(
                    () => new NewClusterJson(cluster, name, links, setup.Files.ConfigurationFile, Started: false, Unchanged: true),
                    $"{name} ({string.Join(", ", links)}) already belongs to the cluster {cluster}; nothing was changed");
                return ExitCode.Ok;
            }

            setup.RequireUnused();
            var node = DescribeNode(name, addresses, facts);
            WriteFiles(setup, cluster, node);
            await setup.StartNodeAsync(node.Name, restart: false, cancellationToken);
            setup.Finish();
            context.WriteResult(
                () => new NewClusterJson(
                    cluster, node.Name, node.Links, setup.Files.ConfigurationFile, setup.StartsService, Unchanged: false),
                $"created the cluster {cluster} with the node {node.Name} ({string.Join(", ", node.Links)})");
            context.ReportProgress(ManageCommands.TrustNotice);
            context.ReportProgress("next: mbr cluster invite");
            return ExitCode.Ok;
        });
    }

    private static NodeEntry DescribeNode(string name, string[] addresses, LocalHostFacts host)
    {
        var links = NodeAddressParser.Read(name, addresses is [] ? [AddressChooser.ChooseForFirstNode(host.Addresses)] : addresses, []);
        foreach (var address in links.Select(static link => link.Address).OfType<IPAddress>())
        {
            if (!IPAddress.IsLoopback(address) && !host.Addresses.Any(local => local.Address.Equals(address)))
                throw SetupReports.Fail($"{address} is not an address of this host", "choose one that ip address lists");
        }
        return ConfigInitCommand.ParseNodeList($"{name}={string.Join('+', links)}")[0];
    }

    private static void WriteFiles(HostSetup setup, string cluster, NodeEntry node)
    {
        var (file, text) = (setup.Files.ConfigurationFile, ConfigInitCommand.RenderConfiguration(cluster, [node], isManaged: true));
        if (setup.IsConfigured)
        {
            if (DurableFile.ReadText(file) != text) throw setup.CreateInUseError(file);
            return;
        }
        setup.Begin().Dispose();
        DurableFile.WriteSecret(
            Path.Combine(setup.Files.Location, $"{cluster}.key"),
            Encoding.UTF8.GetBytes(KeyGenerateCommand.Render(KeyFileEntry.Generate(1), [])));
        ManageCommands.WriteMarker(setup.Files, null);
        DurableFile.Write(file, text, NewFile.SecretMode);
    }
}
