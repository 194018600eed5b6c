using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Processes;

/// <summary>The resource type <c>process</c>.</summary>
internal sealed class ProcessType(KeeperServices services) : IResourceType
{
    public ResourceDescriptor Descriptor => ResourceDescriptor.For<ProcessSettings>();

    public IResource Create(RunContext run) => new ProcessResource(
        ProcessSettings.Parse(run.Record.Settings), run.MarkerVariable, ControlGroup.Find(run.Record.Group), services.Children,
        run.OpenOutput, run.Time);

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) =>
        PrerequisiteChecker.CreateFileCheck(target, NotReadyCause.ProgramMissing, [ProcessSettings.Parse(target.Settings).Command[0]]);
}
