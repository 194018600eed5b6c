using Membership.Keeper.Addresses;
using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Routes;

/// <summary>The resource type <c>route</c>.</summary>
internal sealed class RouteType(KeeperServices services) : IResourceType
{
    public ResourceDescriptor Descriptor => ResourceDescriptor.For<RouteSettings>();

    public static NotReadyCause? FindFault(RouteSettings settings, InterfaceMonitor interfaces)
    {
        if (settings.Interface is not { } name) return null;
        if (interfaces.FindByName(name) is not { } nic) return NotReadyCause.InterfaceMissing;
        return interfaces.HasCarrier(nic) ? null : NotReadyCause.NoCarrier;
    }

    public IResource Create(RunContext run) => new RouteResource(RouteSettings.Parse(run.Record.Settings), services.Interfaces, run);

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target)
    {
        var settings = RouteSettings.Parse(target.Settings);
        var mayAppearLater = target.StartsAfterOthers || (settings.Interface is { } name && VirtualMacDevices.IsDeviceName(name));
        return mayAppearLater ? null : new PrerequisiteCheck(target.Name, false, () => FindFault(settings, services.Interfaces));
    }
}
