using Membership.KeeperContract;

namespace Membership.Keeper.Ocf.Shims;

/// <summary>The commands <c>attrd_updater</c> and <c>crm_attribute</c>, which read and write node attributes.</summary>
internal static class AttributeCommands
{
    public static ShimReply RunAttrdUpdater(ShimCall call)
    {
        // Attributes are neither dampened nor private, and there is only one set of them.
        var options = new ShimOptions(
            call.Arguments, "--name -n =", "--node -N =", "--update -U -v --update-both -B =", "--delete -D", "--query -Q", "--all -A",
            "--private -p", "--lifetime -l =", "--delay -d =", "--section -S =", "--set -s =", "--quiet -q", "--utilization -z",
            "--wait -W ?");
        if (options.Has("--utilization")) throw RefuseUtilization();
        var name = RequireName(options.Get("--name"));
        var node = options.Get("--node") ?? call.Node.Cluster.Node;
        if (options.Has("--update") || options.Has("--delete")) return Write(call, node, name, options.Get("--update"));
        if (!options.Has("--query"))
            throw new ShimRefusalException(ShimReply.UsageError, "one of the options -U, -B, -D and -Q is required");
        string[] lines =
        [
            .. from each in options.Has("--all") ? call.GetCluster().Nodes.Select(static each => each.Name) : [node]
               let value = ReadTransient(call, each, name)
               where value is not null
               select $"name=\"{name}\" host=\"{each}\" value=\"{value}\"",
        ];
        return lines.Length > 0 ? ShimReply.Success(lines) : ReportMissing(call, name);
    }

    public static ShimReply RunCrmAttribute(ShimCall call)
    {
        var options = new ShimOptions(
            call.Arguments, "--name -n --attr-name =", "--node -N -U --node-uname =", "--update -v --attr-value =",
            "--delete -D --delete-attr", "--query -G --get-value", "--lifetime -l =", "--type -t =", "--set-name -s =",
            "--default -d =", "--quiet -q -Q", "--promotion -p ?", "--resource -r =", "--utilization -z", "--wait -W ?",
            "--id -i --attr-id =", "--inhibit-policy-engine -!");
        if (options.Has("--utilization")) throw RefuseUtilization();
        var name = RequireName(options.Has("--promotion") ? GetPromotionScoreName(call, options) : options.Get("--name"));
        var node = options.Get("--node") ?? call.Node.Cluster.Node;
        var scope = GetScope(options);
        var (isWrite, isDurable) =
            (options.Has("--update") || options.Has("--delete"), scope != "status" && call.Caller is { Agent.HasRoles: true });
        string? durable = null;
        if (isDurable && !TryAccessDurable(call, scope == "nodes" ? node : null, name, isWrite, options.Get("--update"), out durable))
            return ShimReply.Pending;
        if (isWrite)
        {
            return scope == "status" ? Write(call, node, name, options.Get("--update"))
                : isDurable ? ShimReply.Success()
                : throw new ShimRefusalException(
                    ShimReply.Unimplemented,
                    $"cannot change {name}: without roles, only attributes with the lifetime reboot can be changed");
        }

        var value = durable ?? scope switch
        {
            "status" => ReadTransient(call, node, name),
            "nodes" => FindNode(call, node)?.Configured.GetValueOrDefault(name),
            _ => null,
        } ?? options.Get("--default");
        return value is null ? ReportMissing(call, name)
            : ShimReply.Success(options.Has("--quiet") ? value : $"scope={scope}  name={name} value={value}");
    }

    /// <summary>The operator is not warned, because VirtualDomain tries this in every monitor action and works without it.</summary>
    public static ShimRefusalException RefuseUtilization() =>
        new(ShimReply.Unimplemented, "utilization attributes are not supported; configure has and needs instead", isReported: false);

    /// <summary>Reads or writes an attribute that survives a restart of all nodes. Returns false until the daemon has answered.</summary>
    /// <param name="node">Null for an attribute of the whole cluster.</param>
    /// <param name="value">For a write, the new value, or null to delete the attribute.</param>
    private static bool TryAccessDurable(ShimCall call, string? node, string name, bool isWrite, string? value, out string? durable)
    {
        var caller = call.RequireCaller();
        var key = DurableAttributeClient.GetKey(node, name);
        durable = call.Node.Durable.FindLastKnown(caller.Agent.Instance, key);
        if (caller.IsProbe) return true;
        if (caller.HasLeaseEnded())
            throw new ShimRefusalException(ShimReply.NotConnected, $"cannot use {name}: this node's lease has expired", isReported: false);
        if (value is not null) RequireValidValue(caller, name, value);
        call.Waiting.Value ??= call.Node.Durable.SendAsync(caller.Agent.Instance, key, isWrite, value);
        if (!call.Waiting.Value.IsCompletedSuccessfully) return false;
        durable = call.Node.Durable.FindLastKnown(caller.Agent.Instance, key);
        return !isWrite || value is null || durable is not null
            ? true
            : throw new ShimRefusalException(ShimReply.InvalidValue, $"cannot set {name}: the resource has too many durable attributes");
    }

    private static void RequireValidValue(ShimCaller caller, string name, string value)
    {
        if (!TransientAttributeLimits.IsValidValue(value) || caller.Agent.Output.Scanner.FindsKnownSecret(value))
            throw new ShimRefusalException(
                ShimReply.InvalidValue,
                $"cannot set {name}: a value has at most {TransientAttributeLimits.BytesMax} bytes, and contains no quote, $, backquote, "
                + "backslash, control character or secret");
    }

    private static string GetPromotionScoreName(ShimCall call, ShimOptions options) =>
        "master-" + (options.Get("--promotion") is { Length: > 0 } resource
            ? resource
            : options.Get("--resource") ?? call.RequireCaller().Agent.Instance);

    /// <summary>Returns where Pacemaker keeps the attribute: <c>status</c> (transient), <c>nodes</c> or a cluster-wide section.</summary>
    private static string GetScope(ShimOptions options) => (options.Get("--lifetime") ?? options.Get("--type")) switch
    {
        "reboot" or "status" => "status",
        "forever" or "nodes" => "nodes",
        null => options.Has("--promotion") ? "status" : options.Has("--node") ? "nodes" : "crm_config",
        "crm_config" => "crm_config",
        _ => throw new ShimRefusalException(ShimReply.UsageError, "the lifetime or type is not supported"),
    };

    private static string? ReadTransient(ShimCall call, string node, string name) =>
        node == call.Node.Cluster.Node
            ? call.Node.Attributes.GetValues().GetValueOrDefault(name)
            : FindNode(call, node)?.Transient.GetValueOrDefault(name);

    private static ClusterNodeState? FindNode(ShimCall call, string name) =>
        call.GetCluster().Nodes.FirstOrDefault(node => node.Name == name);

    /// <param name="value">Null to delete the attribute.</param>
    private static ShimReply Write(ShimCall call, string node, string name, string? value)
    {
        var caller = call.RequireCaller();
        // The write is dropped, because the resource does not run here (a scan), or may already run elsewhere (an expired lease).
        if (caller.IsProbe || caller.HasLeaseEnded()) return ShimReply.Success();
        if (node != call.Node.Cluster.Node)
            throw new ShimRefusalException(
                ShimReply.Unimplemented, $"cannot change {name}: an agent can change only its own node's attributes");
        if (value is not null) RequireValidValue(caller, name, value);
        if (value is null) call.Node.Attributes.Remove(name);
        else if (!call.Node.Attributes.TrySet(name, new StoredAttribute(value, caller.Resource)))
            throw new ShimRefusalException(
                ShimReply.InvalidValue, $"cannot set {name}: this node already has {TransientAttributeLimits.CountMax} attributes");
        return ShimReply.Success();
    }

    private static string RequireName(string? name) =>
        name is not null && TransientAttributeLimits.IsValidName(name)
            ? name
            : throw new ShimRefusalException(ShimReply.UsageError, "the name of the attribute is missing or not valid");

    private static ShimReply ReportMissing(ShimCall call, string name) => new(ShimReply.NotFound, [$"{call.Command}: {name} is not set"]);
}
