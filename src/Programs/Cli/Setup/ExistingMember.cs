using Membership.Changes.Editing;
using Membership.Cli.Configuration;

namespace Membership.Cli.Setup;

/// <summary>Recognizes a host on which <c>init</c> or <c>join</c> has nothing left to do.</summary>
internal static class ExistingMember
{
    /// <summary>Returns the host's entry if it is completely set up as this node, or null if it is not set up.</summary>
    /// <param name="addresses">The addresses that the node must have; if empty, any will do.</param>
    /// <exception cref="CliException">The host is set up as another node, or for another cluster.</exception>
    public static NodeListEntry? Find(HostSetup setup, string cluster, string name, string[] addresses)
    {
        if (!setup.IsConfigured || setup.IsResumed || setup.HasOnlyLeftovers) return null;
        var file = ClusterFile.Read(setup.Files.ConfigurationFile);
        if (file.Cluster != cluster) throw Refuse($"to the cluster {file.Cluster}, not to {cluster}");
        if (file.FindNode(name) is not { } node) throw Refuse($"to the cluster {cluster}, which has no node {name}");
        var isThisHost = addresses.Length == 0
            || (addresses.Length == node.Links.Count && NodeAddressParser.Read(name, addresses, [node]).SequenceEqual(node.Links));
        return isThisHost ? node : throw Refuse($"to the cluster {cluster}, where {name} is {string.Join(", ", node.Links)}");

        CliException Refuse(string difference) => new(ErrorCatalogue.OtherMember, ("difference", difference));
    }
}
