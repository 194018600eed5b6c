using Membership.Namespaces;

namespace Membership.EndToEnd.NetworkRecipes;

/// <summary>Connects some of a page's hosts to a further network, which is removed with them.</summary>
internal static class ExtraNetwork
{
    /// <summary>Gives each member the interface <paramref name="card"/>, with its host number in the network PREFIX.0/24.</summary>
    public static void Connect(DocumentationTestHosts hosts, string card, string prefix, params string[] members)
    {
        var bridges = hosts.Network.BridgeNamespace;
        Ip($"-n {bridges} link add {card} up type bridge forward_delay 0");
        foreach (var number in members.Select(hosts.GetHostNumber))
        {
            var host = hosts.Network.GetNamespaceName(number);
            Ip($"-n {host} link add {card} type veth peer name {card}-{number} netns {bridges}");
            Ip($"-n {bridges} link set {card}-{number} master {card} up");
            Ip($"-n {host} address add {prefix}.{number}/24 dev {card}");
            Ip($"-n {host} link set {card} up");
        }
    }

    private static void Ip(string arguments) => ExternalCommand.Run("ip", arguments.Split(' '));
}
