using System.Diagnostics;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Resources;

/// <summary>Translates between the node and the keeper's readiness checks.</summary>
internal static class KeeperReadiness
{
    /// <summary>Returns the commands that make the keeper watch the resources that it may have to run.</summary>
    public static IEnumerable<KeeperCommand> CreateCommands(IReadOnlyList<ResourceSpec> resources, NodeId self)
    {
        var byName = resources.ToDictionary(static spec => spec.Name);
        foreach (var spec in resources.Where(spec => spec.MayRunOn(self) && !spec.Capabilities.RunsInClient))
        {
            yield return new KeeperCommand.AddReadinessTarget(spec.Name, spec.Type, spec.Settings, StartsAfterOthers(spec, byName))
            {
                StopTimeoutMs = spec.StopTimeout == ResourceSpec.StopTimeoutDefault ? null : (long)spec.StopTimeout.TotalMilliseconds,
            };
        }

        yield return new KeeperCommand.WatchReadiness();
    }

    public static NotReadyResource[] Convert(KeeperEvent.Readiness readiness) =>
        [.. readiness.NotReady.Select(static each => new NotReadyResource(each.Name, ToCause(each.Fault)))];

    /// <summary>Returns true if something other than an address starts before the resource. Constraints have no cycles.</summary>
    private static bool StartsAfterOthers(ResourceSpec spec, Dictionary<string, ResourceSpec> byName)
    {
        for (var current = spec; current is not null; current = byName.GetValueOrDefault(current.With ?? ""))
        {
            if ((current != spec && !current.Capabilities.IsAddress) || current.WithCopy.Count > 0
                || current.After.Any(name => byName.GetValueOrDefault(name) is not { Capabilities.IsAddress: true }))
                return true;
        }

        return false;
    }

    private static NotReadyCause ToCause(PrerequisiteFault fault) => fault switch
    {
        PrerequisiteFault.UnitMissing => NotReadyCause.UnitMissing,
        PrerequisiteFault.UnitMasked => NotReadyCause.UnitMasked,
        PrerequisiteFault.ScriptMissing => NotReadyCause.ScriptMissing,
        PrerequisiteFault.ProgramMissing => NotReadyCause.ProgramMissing,
        PrerequisiteFault.InterfaceMissing => NotReadyCause.InterfaceMissing,
        PrerequisiteFault.NoCarrier => NotReadyCause.NoCarrier,
        PrerequisiteFault.AgentMissing => NotReadyCause.AgentMissing,
        PrerequisiteFault.DeviceMissing => NotReadyCause.DeviceMissing,
        PrerequisiteFault.ImageMissing => NotReadyCause.ImageMissing,
        PrerequisiteFault.ForwardingOff => NotReadyCause.ForwardingOff,
        PrerequisiteFault.RouterListening => NotReadyCause.RouterListening,
        PrerequisiteFault.StateUnwritable => NotReadyCause.StateUnwritable,
        _ => throw new UnreachableException($"fault {fault}"),
    };
}
