using System.Diagnostics;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>The kinds of risk that a fence device can have in a configuration that the daemon accepts.</summary>
public enum FenceRisk
{
    /// <summary>The device's <c>off_within</c> may be too short.</summary>
    Timeout,

    /// <summary>A parameter makes the agent report "off" for a running node.</summary>
    FalseOff,

    /// <summary>Outlets that may feed redundant power supplies are in separate levels.</summary>
    SeparateOutlets,

    /// <summary>The same device is configured for another node.</summary>
    Shared,

    /// <summary>The device's <c>after</c> setting is overridden by that of another device.</summary>
    After,
}

/// <summary>A risk found in the configuration of one fence device. The texts contain no addresses or secrets.</summary>
/// <param name="Text">The description, as a sentence predicate whose subject is the device, without a full stop.</param>
/// <param name="Remedy">The recommended change, in full sentences.</param>
public sealed record FenceFinding(FenceRisk Risk, NodeConfiguration Node, FenceDevice Device, string Text, string Remedy)
{
    /// <summary>Converts the finding to the form that <c>config check</c> prints.</summary>
    public ConfigurationWarning ToWarning(string file) =>
        new(Kind, file, Device.SourceLocation.Line, Device.SourceLocation.Column, Device.SourceLocation.Path, $"{Text}. {Remedy}");

    private WarningKind Kind => Risk switch
    {
        FenceRisk.Timeout => WarningKind.FenceTimeout,
        FenceRisk.FalseOff or FenceRisk.SeparateOutlets => WarningKind.FenceUnsafe,
        FenceRisk.Shared => WarningKind.FenceShared,
        FenceRisk.After => WarningKind.FenceAfter,
        _ => throw new UnreachableException($"unknown risk: {Risk}"),
    };
}

/// <summary>Reviews the fence devices for <c>config check</c> and for the status. A finding never prevents a start.</summary>
public static class FenceConfigurationReview
{
    /// <summary>Returns the findings for all fence devices. Has no side effects.</summary>
    /// <param name="configuration">The configuration that defines the devices.</param>
    /// <param name="agents">The metadata query results by agent. An agent without an entry has not responded yet.</param>
    public static IEnumerable<FenceFinding> Review(
        ClusterConfiguration configuration, IReadOnlyDictionary<string, FenceAgentQueryResult> agents)
    {
        var isTwoNodeWithoutWitness = configuration.Quorum is { Mode: QuorumMode.TwoNode, Witness: null };
        foreach (var node in configuration.Nodes)
        {
            foreach (var (level, device) in node.FencingLevels.SelectMany(static level => level.Select(device => (level, device))))
            {
                if (agents.TryGetValue(device.Agent, out var answer)
                    && CheckTimeout(node, level, device, answer.Metadata, isTwoNodeWithoutWitness) is { } timeout)
                    yield return timeout;
                foreach (var finding in CheckFalseOffParameters(node, device)) yield return finding;
            }
            if (PowerOutlets.FindUnconfirmedFallback(node) is { } fallback) yield return fallback;
            if (CheckAfterFencingSetting(node) is { } after) yield return after;
        }
        foreach (var (node, device, others) in SharedFenceDevices.Find(configuration.Nodes))
            yield return CreateSharedDeviceFinding(node, device, others);
    }

    /// <summary>Returns the remedy text that recommends a value for <c>off_within</c>.</summary>
    public static string FormatTimeoutRemedy(PowerOffTime time) => time.MinimumOffTimeout > ConfigurationLimits.PowerOffTimeoutMax
        ? $"Set off_within: {FormatSeconds(ConfigurationLimits.PowerOffTimeoutMax)}, the maximum, and lower power_timeout to what the "
          + $"device really needs."
        : $"Set off_within: {FormatSeconds(time.RecommendedOffTimeout)} for this device.";

    private static FenceFinding? CheckTimeout(
        NodeConfiguration node,
        IReadOnlyList<FenceDevice> level,
        FenceDevice device,
        FenceAgentMetadata? metadata,
        bool isTwoNodeWithoutWitness)
    {
        var outlets = level.Count(other => other.Address == device.Address);
        if (PowerOffTime.Estimate(device, metadata)?.ForOutlets(outlets) is not { } time || device.OffWithin >= time.MinimumOffTimeout)
            return null;
        var consequence = isTwoNodeWithoutWitness
            ? "both nodes could power each other off"
            : "successful fencing could be recorded as failed";
        var text = $"may take {FormatSeconds(time.SwitchDuration)} to cut the power, according to power_timeout and power_wait of "
            + $"{Printable.Escape(Path.GetFileName(device.Agent))}. "
            + $"Its limit of {Units.Format(device.OffWithin)} is too short for that and the status queries: {consequence}";
        return new FenceFinding(FenceRisk.Timeout, node, device, text, FormatTimeoutRemedy(time));
    }

    private static IEnumerable<FenceFinding> CheckFalseOffParameters(NodeConfiguration node, FenceDevice device) =>
        from name in device.Parameters.Keys
        let when = FenceAgents.DescribeFalseOffRisk(name)
        where when is not null
        select new FenceFinding(
            FenceRisk.FalseOff, node, device, $"has the parameter {name}, which makes the agent report \"off\" {when}",
            "Delete the parameter. Until then, it is omitted from status queries.");

    private static FenceFinding? CheckAfterFencingSetting(NodeConfiguration node) =>
        node.StaysOffAfterFencing
            && node.FencingLevels.FirstOrDefault(static level => !level.Any(static device => device.StaysOff)) is [var device, ..]
            ? new FenceFinding(
                FenceRisk.After, node, device,
                "also leaves its node powered off, because after: off on another level applies to the whole node",
                "Set after: off on every level, or on none.")
            : null;

    private static FenceFinding CreateSharedDeviceFinding(
        NodeConfiguration node, FenceDevice device, IReadOnlyList<NodeConfiguration> others) => new(
        FenceRisk.Shared, node, device,
        $"is also configured for {NameListFormatter.Join([.. others.Select(static other => other.Name)])}, "
        + $"so fencing one node could power off another"
        + (device.HasAmbiguousTarget ? ". The device is not used until this is corrected" : ""),
        "Check the address and the plug: each node needs its own.");

    private static string FormatSeconds(TimeSpan time) => $"{(long)Math.Ceiling(time.TotalSeconds)}s";
}
