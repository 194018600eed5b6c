using Membership.Keeper.Readiness;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>The resource type <c>hook</c>.</summary>
internal sealed class HookType(KeeperServices services) : IResourceType
{
    public ResourceDescriptor Descriptor => ResourceDescriptor.For<HookSettings>();

    public IResource Create(HoldContext hold) => new HookResource(
        HookSettings.Parse(hold.Record.Settings), hold.MarkerVariable, hold.Record.State is not HeldState.Starting, services.Children,
        hold.OpenOutput, hold.Log, hold.Time);

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) =>
        HookSettings.Parse(target.Settings).Started is [var program, ..]
            ? PrerequisiteChecker.CreateFileCheck(target, PrerequisiteFault.ProgramMissing, [program])
            : null;
}
