using Google.Protobuf;
using Grpc.Core;
using Membership.Client;
using Membership.Configuration;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>The installed configuration file from which an edit starts.</summary>
internal sealed record EditBase(string File, ulong Version, string Text);

/// <summary>Calls the local daemon's ConfigurationService. Prints nothing, and throws <see cref="CliException"/> on failure.</summary>
internal sealed class ManagedConfigurationClient : IAsyncDisposable
{
    /// <summary>Added to the timeout of an apply. Exceeds the time for which the daemon waits for checks and for the commit.</summary>
    private static readonly TimeSpan ApplyTime = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private ManagedConfigurationClient(CommandContext context, MembershipClient daemon) => (Context, Daemon) = (context, daemon);

    /// <summary>The command that uses this client.</summary>
    public CommandContext Context { get; }

    /// <summary>The connection, for calls to other services.</summary>
    public MembershipClient Daemon { get; }

    private ConfigurationService.ConfigurationServiceClient Service => Daemon.RawConfigurationService;

    /// <summary>Connects to the command's daemon.</summary>
    public static async Task<ManagedConfigurationClient> ConnectAsync(CommandContext context, CancellationToken cancellationToken) =>
        new(context, await context.ConnectAsync(context.Socket, cancellationToken, static options => options.CallTimeout += ApplyTime));

    /// <summary>Uses an existing connection, which stays open when this client is disposed.</summary>
    public static ManagedConfigurationClient Over(CommandContext context, MembershipClient daemon) =>
        new(context, daemon.WithExtraTime(ApplyTime));

    /// <summary>Returns the versions and the progress of each node. Also works on an unmanaged node.</summary>
    public Task<ManagedConfiguration> GetStateAsync(CancellationToken cancellationToken) => CallAsync(
        Context, "reading the managed configuration",
        call => Service.GetManagedConfigurationAsync(new GetManagedConfigurationRequest(), call), cancellationToken);

    /// <summary>Returns the state of a managed node, after giving an installation in progress the command's timeout to finish.</summary>
    public async Task<ManagedConfiguration> GetInstalledStateAsync(CancellationToken cancellationToken)
    {
        var state = await PollAsync(
            GetStateAsync, static each => !each.Managed || each.InstalledVersion >= (each.Desired?.Version ?? 0), Context.Timeout,
            cancellationToken);
        return state.Managed ? state : throw new CliException(ErrorCatalogue.NotManaged);
    }

    /// <summary>Reads the installed file. Throws if it was edited by hand, so that no command distributes a forgotten edit.</summary>
    public async Task<EditBase> ReadBaseAsync(CancellationToken cancellationToken)
    {
        // The version is read first: if another one is installed in between, the apply fails as a conflict.
        var state = await GetInstalledStateAsync(cancellationToken);
        ThrowIfEdited(state);
        return new EditBase(state.File, state.InstalledVersion, AtomicallyEditedFile.Read(state.File).Text);
    }

    /// <summary>Throws if this node's file was edited by hand.</summary>
    public static void ThrowIfEdited(ManagedConfiguration state)
    {
        if (!state.Edited) return;
        var discard = state.InstalledVersion == 0 ? "restore the file" : $"run mbr config rollback {state.InstalledVersion} --overwrite";
        throw new CliException(ErrorCatalogue.FileEditedByHand, ("file", state.File), ("discard", discard));
    }

    /// <summary>Returns the files of a stored version.</summary>
    public Task<ConfigurationBundleContent> ReadBundleAsync(ulong version, bool includeSecrets, CancellationToken cancellationToken)
    {
        var request = new GetConfigurationBundleRequest { Version = version, IncludeSecrets = includeSecrets };
        return CallAsync(Context, "reading a version", call => Service.GetConfigurationBundleAsync(request, call), cancellationToken);
    }

    /// <summary>Returns the files of a stored version with their secrets, or null if this node lacks it.</summary>
    public async Task<BundleContent?> FindBundleAsync(ulong version, CancellationToken cancellationToken)
    {
        try
        {
            var bundle = await ReadBundleAsync(version, includeSecrets: true, cancellationToken);
            return new BundleContent(
                bundle.File.ToByteArray(), bundle.Secrets.ToDictionary(each => each.Key, each => each.Value.ToByteArray()));
        }
        catch (CliException error) when (error.Entry == ErrorCatalogue.NoSuchVersion)
        {
            return null;
        }
    }

    /// <summary>Commits the text as the version after <paramref name="baseVersion"/>.</summary>
    public Task<ApplyConfigurationResponse> ApplyAsync(string text, ulong baseVersion, CancellationToken cancellationToken) => ApplyAsync(
        new ApplyConfigurationRequest { Content = new() { File = ByteString.CopyFromUtf8(text) }, BaseVersion = baseVersion },
        cancellationToken);

    /// <summary>Sends the request. If no response arrives, the error states that the change may have been committed.</summary>
    public async Task<ApplyConfigurationResponse> ApplyAsync(ApplyConfigurationRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return await CallAsync(
                Context with { Timeout = Context.Timeout + ApplyTime }, "applying the configuration",
                call => Service.ApplyConfigurationAsync(request, call), cancellationToken);
        }
        catch (Exception error) when (!request.DryRun && (error is OperationCanceledException || IsMissingResponse(error)))
        {
            throw new CliException(
                ErrorCatalogue.ApplyOutcomeUnknown, error, ("detail", error is CliException ? error.Message : "mbr was interrupted"));
        }
    }

    /// <summary>Replaces the cluster key on all nodes.</summary>
    public Task<RotateKeyResponse> RotateKeyAsync(CancellationToken cancellationToken) => CallAsync(
        Context with { Timeout = Context.Timeout + ApplyTime }, "rotating the key",
        call => Service.RotateKeyAsync(new RotateKeyRequest(), call), cancellationToken);

    /// <summary>Waits until a committed version, or a later one, is active on all members.</summary>
    public Task<ManagedConfiguration> WaitUntilActiveAsync(ulong version, TimeSpan limit, CancellationToken cancellationToken) =>
        WaitUntilActiveAsync(version, limit, static _ => { }, cancellationToken);

    /// <summary>Waits until a committed version is active, and passes each state that it reads to <paramref name="observe"/>.</summary>
    public async Task<ManagedConfiguration> WaitUntilActiveAsync(
        ulong version, TimeSpan limit, Action<ManagedConfiguration> observe, CancellationToken cancellationToken)
    {
        try
        {
            var state = await PollAsync(ReadAsync, IsActive, limit, cancellationToken);
            return IsActive(state)
                ? state
                : throw new CliException(ErrorCatalogue.ApplyTimedOut, ("version", version), ("detail", DescribeDelay(state, version)));
        }
        catch (CliException error) when (IsMissingResponse(error))
        {
            throw new CliException(ErrorCatalogue.ApplyTimedOut, error, ("version", version), ("detail", error.Message));
        }

        bool IsActive(ManagedConfiguration state) => state.Active && state.Desired?.Version >= version;

        async Task<ManagedConfiguration> ReadAsync(CancellationToken token)
        {
            var state = await GetStateAsync(token);
            observe(state);
            return state;
        }
    }

    /// <summary>Repeats a read until its result is final or the limit has passed, and returns the last result.</summary>
    public async Task<T> PollAsync<T>(
        Func<CancellationToken, Task<T>> read, Func<T, bool> isFinal, TimeSpan limit, CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(limit, Context.Host.Time);
        while (true)
        {
            var result = await read(cancellationToken);
            if (isFinal(result) || deadline.IsCancellationRequested) return result;
            await Task.Delay(PollInterval, Context.Host.Time, cancellationToken);
        }
    }

    public ValueTask DisposeAsync() => Daemon.DisposeAsync();

    private static string DescribeDelay(ManagedConfiguration state, ulong version) => string.Join(
        "; ",
        state.Nodes.Where(node => node.Present && node.InstalledVersion < version)
            .Select(node => NodeProgress.From(node, version).ToString())
            .DefaultIfEmpty("the members have installed the file and have yet to agree on its settings"));

    private static bool IsMissingResponse(Exception error) =>
        error is CliException { Entry: var entry }
        && (entry == ErrorCatalogue.ConnectionLost || entry == ErrorCatalogue.TimedOut || entry == ErrorCatalogue.DaemonFailed);

    private async Task<T> CallAsync<T>(
        CommandContext context, string operation, Func<CallOptions, AsyncUnaryCall<T>> start, CancellationToken cancellationToken)
    {
        try
        {
            return await context.WithinTimeoutAsync(operation, token => Daemon.CallAsync(operation, start, token), cancellationToken);
        }
        catch (CliException error) when (error.InnerException is MembershipException failure && FindEntry(failure) is { } entry)
        {
            throw new CliException(entry, ("detail", failure.Detail.ReplaceLineEndings(" ").TrimEnd('.')));
        }
    }

    private static ErrorEntry? FindEntry(MembershipException failure) => failure.ErrorCode switch
    {
        "NOT_MANAGED" => ErrorCatalogue.NotManaged,
        "CONFIGURATION_INVALID" => ErrorCatalogue.ProposedConfigurationInvalid,
        "CONFIGURATION_REFUSED" => ErrorCatalogue.ConfigurationRefused,
        "CONFIGURATION_CONFLICT" => ErrorCatalogue.ConfigurationConflict,
        "OUTCOME_UNKNOWN" => ErrorCatalogue.ApplyOutcomeUnknown,
        "ROTATION_STOPPED" => ErrorCatalogue.RotationStopped,
        "VERSION_NOT_FOUND" => ErrorCatalogue.NoSuchVersion,
        _ => failure.Reason == MembershipReason.Denied ? ErrorCatalogue.LocalRootRequired : null,
    };
}
