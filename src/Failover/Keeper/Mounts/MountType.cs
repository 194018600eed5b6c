using Membership.Keeper.Processes;
using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.Keeper.Scans;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>The resource type <c>mount</c>.</summary>
internal sealed class MountType : IResourceType
{
    private readonly string _directory;
    private readonly ChildProcesses _children;
    private readonly BlockingCalls _calls;
    private readonly MountScanner _scanner;

    public MountType(KeeperServices services)
    {
        var (directory, children, time) = (services.Directory, services.Children, services.Time);
        (_directory, _children) = (FileCalls.ResolvePath(directory) ?? Path.GetFullPath(directory), children);
        _calls = new BlockingCalls(time);
        _scanner = new MountScanner(_directory, children, _calls, services.ProbeWarnings, time);
    }

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<MountSettings>();

    public IResource Create(RunContext run)
    {
        var settings = MountSettings.Parse(run.Record.Settings);
        return MountPoint.FindConflict(settings.At, _directory) is { } error
            ? throw new ResourceException(error)
            : new MountResource(settings, run, _directory, _children, _calls);
    }

    public async Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets)
    {
        if (targets.Count == 0) return new Dictionary<string, ScannedState>();
        var table = MountTable.Read();
        var scans = targets.DistinctBy(static target => target.Name).Select(async target => (target.Name, await ScanAsync(target, table)));
        return (await Task.WhenAll(scans)).ToDictionary();
    }

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target)
    {
        var settings = MountSettings.Parse(target.Settings);
        if (settings.Kind == MountKind.Share)
            return new(target.Name, true, () => LacksNfsHelper(settings) ? NotReadyCause.ProgramMissing : null);
        return target.StartsAfterOthers ? null : new(target.Name, true, () => IsMissing(settings) ? NotReadyCause.DeviceMissing : null);
    }

    /// <summary>The kernel mounts NFS without the helper program only if it is given the server's address.</summary>
    private static bool LacksNfsHelper(MountSettings settings) =>
        settings.EffectiveType is "nfs" or "nfs4" && MountCommandRunner.FindProgram("mount.nfs") is null
        && settings.Options?.Any(static option => option.StartsWith("addr=", StringComparison.Ordinal)) != true;

    private bool IsMissing(MountSettings settings) =>
        MountSourceResolver.DescribeAbsence(settings) is not null
        && (!settings.IsTag || MountSourceResolver.IsUdevRunning || _scanner.WasMissing(settings.Device));

    private Task<ScannedState> ScanAsync(KeeperCommand.AddScanTarget target, MountTable table)
    {
        try
        {
            return _scanner.ScanAsync(target.Name, MountSettings.Parse(target.Settings), table);
        }
        catch (ResourceException)
        {
            return Task.FromResult(ScannedState.Unknown);   // Invalid settings are reported when the resource is started.
        }
    }
}
