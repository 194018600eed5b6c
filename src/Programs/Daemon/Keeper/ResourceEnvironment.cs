using Membership.Failover;
using Membership.KeeperContract;
using Membership.ResourceTypes;
using Membership.Settings;

namespace Membership.Daemon.Keeper;

/// <summary>Adds the facts about this node to the settings in a command for the keeper.</summary>
/// <remarks>
/// They are not in the resource definition, because that must be identical on all nodes, and because the copies of a clone must not restart
/// when one is added.
/// </remarks>
internal static class ResourceEnvironment
{
    /// <summary>Returns the command with the facts that the resource's type needs, if it carries settings.</summary>
    /// <param name="configured">The resources in this node's configuration file.</param>
    public static KeeperCommand AddTo(KeeperCommand command, LocalFacts facts, IReadOnlyList<ResourceSpec> configured)
    {
        return command switch
        {
            KeeperCommand.Start start => start with { Settings = Complete(start.Name, start.Type, start.Settings) },
            KeeperCommand.AddScanTarget target => CompleteTarget(target),
            KeeperCommand.SetHold { Active: { } active } release => release with { Active = CompleteTarget(active) },
            KeeperCommand.SetChecks change => change with { Configured = CompleteTarget(change.Configured) },
            KeeperCommand.StopUnmanaged stop => stop with { Target = CompleteTarget(stop.Target) },
            KeeperCommand.SetHookCondition hook =>
                hook with { Settings = Complete(hook.Name, ResourceDescriptor.For<HookSettings>().Name, hook.Settings) },
            _ => command,
        };

        KeeperCommand.AddScanTarget CompleteTarget(KeeperCommand.AddScanTarget target) =>
            target with { Settings = Complete(target.Name, target.Type, target.Settings) };

        string Complete(string name, string type, string settings) => SecretReferences.Resolve(
            ResourceDescriptor.Named(type)
                .AddLocalFacts(settings, facts with { ResourceName = name, FindClonePosition = () => FindPosition(name, configured) }),
            facts.ResolvePath);
    }

    private static ClonePosition? FindPosition(string name, IReadOnlyList<ResourceSpec> configured)
    {
        if (name.Split('@') is not [var clone, _]) return null;

        // The file may already lack a copy that the active configuration still has.
        var copies = configured.Where(spec => spec.CopyOf == clone).Select(static spec => spec.Name).Union([name]).ToList();
        return new ClonePosition(copies.IndexOf(name), copies.Count);
    }
}
