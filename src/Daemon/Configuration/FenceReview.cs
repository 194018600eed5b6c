using Membership.Quorum;

namespace Membership.Daemon.Configuration;

/// <summary>What can be wrong with a fence device in a configuration that the daemon accepts.</summary>
internal enum FenceRisk
{
    /// <summary>Its <c>off_within</c> may be too short.</summary>
    Timeout,

    /// <summary>A parameter makes its agent report "off" for a running node.</summary>
    FalseOff,

    /// <summary>Another node has the same device.</summary>
    Shared,

    /// <summary>A secret is in a configuration file that other users can read.</summary>
    ExposedSecret,

    /// <summary>Its <c>after</c> is overridden by that of another device.</summary>
    After,
}

/// <summary>One objection to one fence device. The texts hold no address and no secret.</summary>
/// <param name="Text">A predicate whose subject is the device, without a full stop.</param>
/// <param name="Remedy">What to change, in full sentences.</param>
internal sealed record FenceFinding(FenceRisk Risk, NodeConfiguration Node, FenceDevice Device, string Text, string Remedy)
{
    /// <summary>As <c>config check</c> prints it.</summary>
    public Mistake In(string file) => new(file, Device.Source.Line, Device.Source.Column, Device.Source.Path, $"{Text}. {Remedy}");
}

/// <summary>Reviews the fence devices for <c>config check</c> and for the status. No finding stops a start or a reload.</summary>
internal static class FenceReview
{
    /// <summary>All findings. A pure function.</summary>
    /// <param name="configuration">Has the devices.</param>
    /// <param name="agents">The answers of the agents; an agent without an entry has not answered yet.</param>
    /// <param name="isFileExposed">Users other than its owner may read the configuration file.</param>
    public static IEnumerable<FenceFinding> Of(
        ClusterConfiguration configuration, IReadOnlyDictionary<string, AgentAnswer> agents, bool isFileExposed)
    {
        var isPair = configuration.Quorum is { Mode: QuorumMode.TwoNode, Witness: null };
        foreach (var node in configuration.Nodes)
        {
            foreach (var (level, device) in node.Fence.SelectMany(static level => level.Select(device => (level, device))))
            {
                if (agents.TryGetValue(device.Agent, out var answer)
                    && Timeout(node, level, device, answer.Metadata, isPair) is { } timeout)
                    yield return timeout;
                foreach (var finding in FalseOffs(node, device)) yield return finding;
                if (isFileExposed && ExposedSecrets(node, device) is { } secrets) yield return secrets;
            }
            if (After(node) is { } after) yield return after;
        }
        foreach (var (node, device, others) in SharedDevices.Find(configuration.Nodes)) yield return Shared(node, device, others);
    }

    /// <summary>Whether users other than its owner may read a file; false where that cannot be found out.</summary>
    public static bool IsExposed(string file)
    {
        try
        {
            return (File.GetUnixFileMode(file) & (UnixFileMode.GroupRead | UnixFileMode.OtherRead)) != 0;
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return false;   // a configuration file that cannot be read is reported as such
        }
    }

    /// <summary>The sentence that names the value to set.</summary>
    public static string TimeoutRemedy(PowerOffTime time) => time.Minimum > PowerOffTime.OffWithinMax
        ? $"Set off_within: {Seconds(PowerOffTime.OffWithinMax)}, the maximum, and lower power_timeout to what the device really needs."
        : $"Set off_within: {Seconds(new[] { time.Recommended, PowerOffTime.OffWithinMax }.Min())} for this device.";

    private static FenceFinding? Timeout(
        NodeConfiguration node, IReadOnlyList<FenceDevice> level, FenceDevice device, AgentMetadata? metadata, bool isPair)
    {
        var outlets = level.Count(other => Address(other) == Address(device));   // the keeper switches these one after the other
        var agent = Printable.Text(Path.GetFileName(device.Agent));
        var harm = isPair ? "both nodes could power each other off" : "fencing that succeeds could be recorded as failed";
        if (PowerOffTime.Of(device, metadata)?.Times(outlets) is { } time)
        {
            var text = $"may take {Seconds(time.Switch)} to cut the power, by power_timeout and power_wait of {agent}. "
                + $"Its limit of {Units.Text(device.OffWithin)} is too short for that and the status queries: {harm}";
            return device.OffWithin < time.Minimum ? new FenceFinding(FenceRisk.Timeout, node, device, text, TimeoutRemedy(time)) : null;
        }

        // Only a pair depends on the bound for its safety. An operator who has set off_within has stated that bound.
        if (!isPair || device.HasOffWithin) return null;
        return new FenceFinding(
            FenceRisk.Timeout, node, device,
            $"has no known power-off time, because no power_timeout of {agent} was found. "
            + $"If it needs longer than the default limit of {Units.Text(device.OffWithin)}, {harm}",
            $"{TimeoutRemedy(PowerOffTime.Usual.Times(outlets))} That allows {Seconds(PowerOffTime.Usual.Switch)} to cut the power; "
            + "if you have measured the device, set twice its time instead.");
    }

    private static IEnumerable<FenceFinding> FalseOffs(NodeConfiguration node, FenceDevice device) =>
        from name in device.Parameters.Keys
        let when = FenceAgents.FalseOffCase(name)
        where when is not null
        select new FenceFinding(
            FenceRisk.FalseOff, node, device, $"has the parameter {name}, which makes the agent report \"off\" {when}",
            "Delete it. Until then it is left out of status queries.");

    private static FenceFinding? ExposedSecrets(NodeConfiguration node, FenceDevice device)
    {
        string[] names = [.. device.Parameters.Keys.Where(FenceAgents.IsSecret).Select(static name => Printable.Text(name))];
        return names.Length == 0 ? null : new FenceFinding(
            FenceRisk.ExposedSecret, node, device, $"has the secret {Names.Of(names)} in a configuration file that other users can read",
            "Write each secret alone into a file of mode 0600, and name it: "
            + $"secret_files: {{ {string.Join(", ", names.Select(static name => $"{name}: FILE"))} }}.");
    }

    private static FenceFinding? After(NodeConfiguration node) =>
        node.StaysOff && node.Fence.FirstOrDefault(static level => !level.Any(static device => device.StaysOff)) is [var device, ..]
            ? new FenceFinding(
                FenceRisk.After, node, device, "also leaves its node off, because after: off of another level applies to the whole node",
                "Write after: off on every level, or on none.")
            : null;

    private static FenceFinding Shared(NodeConfiguration node, FenceDevice device, IReadOnlyList<NodeConfiguration> others) => new(
        FenceRisk.Shared, node, device,
        $"is also configured for {Names.Of([.. others.Select(static other => other.Name)])}, so fencing one node could power off another"
        + (device.IsAmbiguous ? ". The device is not used until this is corrected" : ""),
        "Check the address and the plug: each node needs its own.");

    private static string Address(FenceDevice device) => device.ValueOf("ip") ?? device.ValueOf("ipaddr") ?? "";

    private static string Seconds(TimeSpan time) => $"{(long)Math.Ceiling(time.TotalSeconds)}s";
}
