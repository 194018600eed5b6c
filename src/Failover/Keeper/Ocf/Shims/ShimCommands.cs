using System.Globalization;
using Membership.KeeperContract;

namespace Membership.Keeper.Ocf.Shims;

/// <summary>The Pacemaker commands that agents may call, and the small ones among them.</summary>
internal static class ShimCommands
{
    private static readonly Dictionary<string, Func<ShimCall, ShimReply>> Commands = new()
    {
        ["attrd_updater"] = AttributeCommands.RunAttrdUpdater,
        ["crm_attribute"] = AttributeCommands.RunCrmAttribute,
        ["crm_master"] = static call => AttributeCommands.RunCrmAttribute(call with { Arguments = ["--promotion", .. call.Arguments] }),
        ["crm_node"] = RunCrmNode,
        ["crm_resource"] = RunCrmResource,
        ["crm_mon"] = ClusterStatusCommand.Run,
        ["cibadmin"] = RunCibadmin,
        ["pacemakerd"] = RunPacemakerd,
    };

    public static IEnumerable<string> Names => Commands.Keys;

    /// <exception cref="ShimRefusalException">The call is not supported.</exception>
    public static ShimReply Execute(ShimCall call) =>
        Commands.TryGetValue(call.Command, out var run) ? run(call)
        : throw new ShimRefusalException(ShimReply.UsageError, "this command is not supported");

    private static ShimReply RunCrmNode(ShimCall call)
    {
        var options = new ShimOptions(
            call.Arguments, "--name -n", "--partition -p", "--quorum -q", "--cluster-id -i", "--list -l", "--quiet -Q");
        if (options.Has("--name")) return ShimReply.Success(call.Node.Cluster.Node);
        var cluster = call.GetCluster();
        if (options.Has("--quorum")) return ShimReply.Success(cluster.IsQuorate ? "1" : "0");
        if (options.Has("--cluster-id")) return ShimReply.Success(FormatId(cluster.Nodes.First(node => node.Name == cluster.Node)));
        if (options.Has("--partition"))
            return ShimReply.Success(string.Join(' ', cluster.Nodes.Where(static node => node.IsMember).Select(static node => node.Name)));
        return options.Has("--list")
            ? ShimReply.Success(cluster.Nodes.Select(static node => $"{FormatId(node)} {node.Name} {(node.IsMember ? "member" : "lost")}"))
            : throw new ShimRefusalException(ShimReply.UsageError, "one of the options -n, -p, -q, -i and -l is required");
    }

    private static ShimReply RunCrmResource(ShimCall call)
    {
        var options = new ShimOptions(
            call.Arguments, "--resource -r =", "--meta -m", "--get-parameter -g =", "--set-parameter -p =", "--delete-parameter -d =",
            "--parameter-value -v =", "--locate -W", "--ban -B", "--fail -F", "--node -N -H =", "--utilization -z", "--quiet -Q",
            "--force -f");
        if (options.Has("--utilization")) throw AttributeCommands.RefuseUtilization();
        var caller = call.RequireCaller();
        var resource = options.Get("--resource") ?? caller.Agent.Instance;
        if (options.Has("--locate")) return Locate(call.GetCluster(), resource, options.Has("--quiet"));
        if (resource != caller.Agent.Instance || (options.Get("--node") ?? call.Node.Cluster.Node) != call.Node.Cluster.Node)
            throw new ShimRefusalException(ShimReply.Unimplemented, "an agent can address only its own resource on its own node");
        if (options.Has("--ban") || options.Has("--fail"))
        {
            caller.ReportFailure?.Invoke($"crm_resource {(options.Has("--ban") ? "--ban" : "--fail")}");
            return ShimReply.Success();
        }

        if (!options.Has("--meta") || options.Get("--get-parameter") is not { } name)
            throw new ShimRefusalException(
                ShimReply.Unimplemented, "only --meta --get-parameter, --locate, --ban and --fail are supported");
        return caller.Agent.MetaAttributes.TryGetValue(name.Replace('-', '_'), out var value)
            ? ShimReply.Success(value)
            : new ShimReply(ShimReply.NotFound, ["crm_resource: the meta attribute is not set"]);
    }

    private static ShimReply Locate(KeeperCommand.SetClusterState cluster, string resource, bool isQuiet)
    {
        var instances = cluster.Resources.Where(each => each.Name.Split('@')[0] == resource && !each.IsPrimaryRole).ToList();
        if (instances.Count == 0) return new ShimReply(ShimReply.NotFound, ["crm_resource: the resource is not configured"]);
        var running = instances.FindAll(static each => each is { IsRunning: true, Node: not null });
        return ShimReply.Success(
            isQuiet ? running.Select(static each => $"{each.Node}")
            : running.Count == 0 ? [$"resource {resource} is NOT running"]
            : running.Select(each =>
                $"resource {resource} is running on: {each.Node}{(ClusterStatusCommand.IsPrimary(cluster, each) == true ? " Master" : "")}"));
    }

    // Agents only pass the result on to crm_mon, which ignores it.
    private static ShimReply RunCibadmin(ShimCall call) =>
        new ShimOptions(call.Arguments, "--query -Q", "--local -l").Has("--query")
            ? ShimReply.Success("<cib validate-with=\"none\"/>")
            : throw new ShimRefusalException(ShimReply.UsageError, "only --query is supported");

    private static ShimReply RunPacemakerd(ShimCall call) =>
        new ShimOptions(call.Arguments, "--version -$").Has("--version")
            ? ShimReply.Success($"Pacemaker {PacemakerVersion.Release}")
            : throw new ShimRefusalException(ShimReply.UsageError, "only --version is supported");

    private static string FormatId(ClusterNodeState node) => node.Id.ToString(CultureInfo.InvariantCulture);
}
