using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Finds the keys of probes and hooks that a node of protocol version 6 would misread.</summary>
public static class NodeCommandKeys
{
    /// <summary>Returns the path of the first such key, or null.</summary>
    public static string? FindFirst(ClusterConfiguration file)
    {
        ArgumentNullException.ThrowIfNull(file);
        return (from spec in file.Resources let key = Find(spec) where key is not null select $"resources.{spec.ConfiguredName}.{key}")
            .FirstOrDefault();
    }

    private static string? Find(ResourceSpec spec) => spec.FindSettings<HookSettings>() switch
    {
        { Faulted: not null } => "faulted",
        { OnStandby: true } => "on_standby",
        { RunOn: not null } => "run_on",
        _ => spec.Probes.Any(static probe => ResourceProbe.Parse(probe).RunOn is not null) ? "probes" : null,
    };
}
