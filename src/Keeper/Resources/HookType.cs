using Membership.Keeper.Readiness;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>The resource type <c>hook</c>.</summary>
internal sealed class HookType(KeeperServices services) : IResourceType
{
    public ResourceDescriptor Descriptor => ResourceDescriptor.For<HookSettings>();

    public IResource Create(RunContext run) => new HookResource(
        HookSettings.Parse(run.Record.Settings), run.MarkerVariable, run.Record.State is not RunState.Starting, services.Children,
        run.OpenOutput, run.Log, run.Time);

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) =>
        HookSettings.Parse(target.Settings).Started is [var program, ..]
            ? PrerequisiteChecker.CreateFileCheck(target, NotReadyCause.ProgramMissing, [program])
            : null;
}
