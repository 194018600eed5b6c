using System.Threading.Channels;
using Membership.Daemon.Keeper;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Settings;

namespace Membership.Daemon.Configuration.Install;

/// <summary>Keeps the <see cref="InstalledSecrets"/> of a managed node in step with its committed version.</summary>
/// <remarks>It polls, because a join, an upgrade or a restore of /etc changes the directory without an installation.</remarks>
internal sealed class SecretRecorder(
    DaemonContext node, ConfigurationFiles source, BundleStore store, ResourceHistory resources, IConfigurationInstaller installer,
    TimeProvider time) : IDaemonModule
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Channel<bool> _turn = Channel.CreateBounded<bool>(1);
    private string? _bundleWithoutSecrets;   // needs no record
    private string? _loggedError;

    private ManagedDirectory Directory => source.Directory;

    public IEnumerable<Task> Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Runs an installation, during which the directory is ahead of the committed version, and then records its secrets.</summary>
    /// <param name="install">Returns null or an error.</param>
    /// <returns>The error of the installation. Without a record, the installed files serve until the poll has written one.</returns>
    public async Task<string?> InstallAsync(Func<Task<string?>> install, CancellationToken cancellationToken)
    {
        await _turn.Writer.WriteAsync(true, cancellationToken);
        try
        {
            var error = await install();
            if (error is null) await UpdateAsync(isJustInstalled: true, cancellationToken);
            return error;
        }
        finally
        {
            _turn.Reader.TryRead(out _);
        }
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        var timer = new HousekeepingTimer(Interval, time);
        try
        {
            while (true)
            {
                await timer.WaitForNextTickAsync(cancellationToken);
                await _turn.Writer.WriteAsync(true, cancellationToken);
                await UpdateAsync(isJustInstalled: false, cancellationToken);
                _turn.Reader.TryRead(out _);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The daemon is shutting down.
        }
    }

    private async Task UpdateAsync(bool isJustInstalled, CancellationToken cancellationToken)
    {
        string? error;
        try
        {
            error = Plan(isJustInstalled) is { } record ? await installer.InstallSecretsAsync(Directory, record, cancellationToken) : null;
        }
        catch (Exception failure) when (BundleStore.IsFileError(failure))
        {
            error = failure.Message;
        }

        if (error is not null && error != _loggedError)
            DistributionLog.NotInstalled(node.Logger, $"the record of its secrets cannot be written: {error}");
        _loggedError = error;
    }

    /// <summary>Returns the record to write, or null if the present one is right or the node lacks its bundle.</summary>
    private InstalledSecrets? Plan(bool isJustInstalled)
    {
        if (!Directory.IsManaged || source.Installed is not { BundleDigest: var digest } || digest == _bundleWithoutSecrets
            || Directory.ReadInstalledVersion() is not { } stamp)
            return null;
        var present = InstalledSecrets.Read(Directory);
        if ((present?.Stamp, present?.BundleDigest) == (stamp, digest) || store.LoadContent(digest) is not { } bundle) return null;

        // Without a valid record for this version, the files have served so far. A service may depend on an edited one, which therefore
        // goes on serving until the next version.
        var keepsEdits = !isJustInstalled && (present is null || (present.Stamp != stamp && stamp.BundleDigest == digest));
        var edited = keepsEdits ? source.ListEditedSecrets().Select(static path => Path.GetFileName(path)) : [];
        var inEffect = bundle.Secrets.ExceptBy(edited, static each => each.Key).ToDictionary();
        var kept =
            from version in store.ListVersions()
            let content = store.LoadContent(version.Digest)
            where content is not null
            select (content, version.Author.Length > 0);
        var active = resources.Current?.State.Resources.SelectMany(static each => new[] { each.Spec.Settings, each.ProvenSettings ?? "" });
        var files = SecretRetention.Plan(inEffect, [.. kept], present, [.. active ?? []]);
        if (present is not null || files.Count > 0) return new InstalledSecrets(stamp, digest, files);
        _bundleWithoutSecrets = digest;
        return null;
    }
}
