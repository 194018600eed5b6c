using Membership.Keeper.Readiness;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>The resource type <c>process</c>.</summary>
internal sealed class ProcessType(KeeperServices services) : IResourceType
{
    public ResourceDescriptor Descriptor => ResourceDescriptor.For<ProcessSettings>();

    public IResource Create(HoldContext hold) => new ProcessResource(
        ProcessSettings.Parse(hold.Record.Settings), hold.MarkerVariable, ControlGroup.Find(hold.Record.Group), services.Children,
        hold.OpenOutput, hold.Time);

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) =>
        PrerequisiteChecker.CreateFileCheck(target, PrerequisiteFault.ProgramMissing, [ProcessSettings.Parse(target.Settings).Command[0]]);
}
