using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Hooks;

/// <summary>The resource type <c>hook</c>.</summary>
internal sealed class HookType(KeeperServices services) : IResourceType
{
    private readonly HookOutputs _outputs = new(new OutputFolders(services.Directory, services.Time));

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<HookSettings>();

    public IResource Create(RunContext run) => new HookResource(run, services, _outputs);

    public Task PrepareAdoptionAsync(IReadOnlyList<StoredRun> records)
    {
        _outputs.Reopen();
        return Task.CompletedTask;
    }

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) =>
        HookSettings.Parse(target.Settings).Started is [var program, ..]
            ? PrerequisiteChecker.CreateFileCheck(target, NotReadyCause.ProgramMissing, [program])
            : null;
}
