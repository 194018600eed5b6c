using Google.Protobuf;
using Grpc.Core;
using Membership.Client;
using Membership.Configuration;
using Membership.Text;
using Membership.V1;

namespace Membership.Changes;

/// <summary>Calls the local daemon's ConfigurationService.</summary>
/// <remarks>A refusal is thrown as <see cref="ChangeException"/>, and a failed connection as <see cref="MembershipException"/>.</remarks>
/// <param name="timeout">How long to wait for an installation in progress.</param>
public class ConfigurationClient(MembershipClient daemon, TimeSpan timeout, TimeProvider time)
{
    /// <summary>Added to the timeout of an apply. Exceeds the time for which the daemon waits for checks and for the commit.</summary>
    private static readonly TimeSpan ApplyTime = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The connection, for calls to other services.</summary>
    public MembershipClient Daemon => daemon;

    public TimeProvider Time => time;

    private ConfigurationService.ConfigurationServiceClient Service => daemon.RawConfigurationService;

    /// <summary>The same connection, for the calls that wait for all members.</summary>
    private MembershipClient Patient => field ??= daemon.WithExtraTime(ApplyTime);

    /// <summary>Throws if this node's file or one of its secrets has a pending edit, which a change would replace or distribute.</summary>
    /// <param name="state">A state that was read with its files.</param>
    /// <param name="isIntended">Returns true for the path of an edit that is part of the change. By default, none is.</param>
    public static void ThrowIfEdited(ManagedConfiguration state, Func<string, bool>? isIntended = null)
    {
        var edited = state.Edited ? state.EditedSecrets.Prepend(state.File) : state.EditedSecrets;
        if (edited.FirstOrDefault(path => isIntended?.Invoke(path) != true) is not { } file) return;
        throw new ChangeException(
            ChangeError.PendingEdit,
            state.InstalledVersion == 0 ? "restore the file" : $"run mbr config rollback {state.InstalledVersion} --overwrite", file);
    }

    /// <summary>Returns the versions and the progress of each node. Also works on an unmanaged node.</summary>
    public Task<ManagedConfiguration> GetStateAsync(CancellationToken cancellationToken) => GetStateAsync(new(), cancellationToken);

    /// <summary>Returns the state with the installed file and the edited secrets, for which the daemon reads every secret.</summary>
    public Task<ManagedConfiguration> GetStateWithFilesAsync(CancellationToken cancellationToken) =>
        GetStateAsync(new() { IncludeFile = true }, cancellationToken);

    /// <summary>Returns the state of a managed node with its file, after giving an installation in progress time to finish.</summary>
    public async Task<ManagedConfiguration> GetInstalledStateAsync(CancellationToken cancellationToken)
    {
        var state = await PollAsync(
            GetStateWithFilesAsync,
            static each => !each.Managed || each.InstalledVersion >= (each.Desired?.Version ?? 0), timeout, cancellationToken);
        return state.Managed ? state : throw new ChangeException(ChangeError.NotManaged, "this node is not managed");
    }

    /// <summary>Reads the installed file. Throws if it has a pending edit, so that no command replaces a forgotten one.</summary>
    /// <param name="settings">
    /// The settings that the operator has typed. A secret that they name may have new content. Null if any secret may.
    /// </param>
    public async Task<EditBase> ReadBaseAsync(IEnumerable<string>? settings, CancellationToken cancellationToken)
    {
        // The version is read first: if another one is installed before a file is read from disk, the apply fails as a conflict.
        var state = await GetInstalledStateAsync(cancellationToken);
        ThrowIfEdited(
            state,
            path => path != state.File && settings?.Any(each => each.Contains(Path.GetFileName(path), StringComparison.Ordinal)) != false);
        var text = await ReadInstalledTextAsync(state, cancellationToken);
        return new EditBase(state.File, state.InstalledVersion, text, state.HighestNodeId);
    }

    /// <summary>Returns the text of the installed file.</summary>
    /// <param name="state">A state that was read with its files.</param>
    public static async Task<string> ReadInstalledTextAsync(ManagedConfiguration state, CancellationToken cancellationToken)
    {
        try
        {
            var content = state.FileContent.IsEmpty ? await File.ReadAllBytesAsync(state.File, cancellationToken) : [.. state.FileContent];
            return TextFileDecoder.Decode(content);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new ChangeException(ChangeError.CannotEdit, error.Message.TrimEnd('.'), state.File, error);
        }
    }

    /// <summary>Returns the keys that the daemon uses, in the format of a key file.</summary>
    public async Task<byte[]> ReadKeysAsync(CancellationToken cancellationToken)
    {
        var keys = await CallAsync(daemon, "reading the keys", call => Service.GetClusterKeysAsync(new(), call), cancellationToken);
        return keys.KeyFile.ToByteArray();
    }

    /// <summary>Returns the files of a stored version.</summary>
    public Task<ConfigurationBundleContent> ReadBundleAsync(ulong version, bool includeSecrets, CancellationToken cancellationToken)
    {
        var request = new GetConfigurationBundleRequest { Version = version, IncludeSecrets = includeSecrets };
        return CallAsync(daemon, "reading a version", call => Service.GetConfigurationBundleAsync(request, call), cancellationToken);
    }

    /// <summary>Returns the files of a stored version with their secrets, or null if this node lacks it.</summary>
    public Task<BundleContent?> FindBundleAsync(ulong version, CancellationToken cancellationToken) =>
        FindBundleAsync(version, includeSecrets: true, cancellationToken);

    /// <summary>Returns the files of a stored version, or null if this node lacks it.</summary>
    public async Task<BundleContent?> FindBundleAsync(ulong version, bool includeSecrets, CancellationToken cancellationToken)
    {
        try
        {
            var bundle = await ReadBundleAsync(version, includeSecrets, cancellationToken);
            return new BundleContent(
                bundle.File.ToByteArray(), bundle.Secrets.ToDictionary(each => each.Key, each => each.Value.ToByteArray()));
        }
        catch (ChangeException error) when (error.Error == ChangeError.NoSuchVersion)
        {
            return null;
        }
    }

    /// <summary>Commits the text, with its <see cref="LastingProtection"/>, as the version after <paramref name="baseVersion"/>.</summary>
    public async Task<ApplyConfigurationResponse> ApplyAsync(string text, ulong baseVersion, CancellationToken cancellationToken)
    {
        var change = LastingProtection.AddTo(
            new ConfigurationChange(ByteString.CopyFromUtf8(text), baseVersion), await daemon.Resources.ListAsync(cancellationToken));
        var request = new ApplyConfigurationRequest { Content = new() { File = change.File }, BaseVersion = baseVersion };
        return await ApplyAsync(request, cancellationToken);
    }

    /// <summary>Sends the request. If no response arrives, the error states that the change may have been committed.</summary>
    public async Task<ApplyConfigurationResponse> ApplyAsync(ApplyConfigurationRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return await CallAsync(
                Patient, "applying the configuration", call => Service.ApplyConfigurationAsync(request, call), cancellationToken);
        }
        catch (ChangeException error)
        {
            // The daemon quotes the values that it rejects.
            var file = TextFileDecoder.Decode(request.Content.File.ToByteArray());
            throw new ChangeException(error.Error, SecretRedactor.RedactMessage(error.Message, file));
        }
        catch (Exception error) when (!request.DryRun && (error is OperationCanceledException || IsMissingResponse(error)))
        {
            var detail = (error as MembershipException)?.Detail.TrimEnd('.') ?? "mbr was interrupted";
            throw new ChangeException(ChangeError.OutcomeUnknown, detail, inner: error);
        }
    }

    /// <summary>Replaces the cluster key on all nodes.</summary>
    public Task<RotateKeyResponse> RotateKeyAsync(CancellationToken cancellationToken) =>
        CallAsync(Patient, "rotating the key", call => Service.RotateKeyAsync(new RotateKeyRequest(), call), cancellationToken);

    /// <summary>Waits until a committed version is active, and passes each state that it reads to <paramref name="observe"/>.</summary>
    public async Task<ManagedConfiguration> WaitUntilActiveAsync(
        ulong version, TimeSpan limit, Action<ManagedConfiguration> observe, CancellationToken cancellationToken)
    {
        try
        {
            var state = await PollAsync(ReadAsync, IsActive, limit, cancellationToken);
            return IsActive(state) ? state : throw new ChangeException(ChangeError.NotActive, DescribeDelay(state, version), $"{version}");
        }
        catch (MembershipException error) when (IsMissingResponse(error))
        {
            throw new ChangeException(ChangeError.NotActive, error.Detail.TrimEnd('.'), $"{version}", error);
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
        using var deadline = new CancellationTokenSource(limit, time);
        while (true)
        {
            var result = await read(cancellationToken);
            if (isFinal(result) || deadline.IsCancellationRequested) return result;
            await Task.Delay(PollInterval, time, cancellationToken);
        }
    }

    private static string DescribeDelay(ManagedConfiguration state, ulong version) => string.Join(
        "; ",
        state.Nodes.Where(node => node.Present && node.InstalledVersion < version)
            .Select(node => NodeProgress.From(node, version).ToString())
            .DefaultIfEmpty("the members have installed the file and have yet to agree on its settings"));

    private static bool IsMissingResponse(Exception error) => error is MembershipException
        && (error.InnerException as RpcException)?.StatusCode is not (StatusCode.InvalidArgument or StatusCode.FailedPrecondition
            or StatusCode.Aborted or StatusCode.ResourceExhausted or StatusCode.Unimplemented);

    private static async Task<T> CallAsync<T>(
        MembershipClient client, string operation, Func<CallOptions, AsyncUnaryCall<T>> start, CancellationToken cancellationToken)
    {
        try
        {
            return await client.CallAsync(operation, start, cancellationToken);
        }
        catch (MembershipException failure) when (Classify(failure) is { } error)
        {
            throw new ChangeException(error, failure.Detail.TrimEnd('.'));
        }
    }

    private static ChangeError? Classify(MembershipException failure) => failure.ErrorCode switch
    {
        "NOT_MANAGED" => ChangeError.NotManaged,
        "CONFIGURATION_INVALID" => ChangeError.Invalid,
        "CONFIGURATION_REFUSED" => ChangeError.Refused,
        "CONFIGURATION_CONFLICT" => ChangeError.Conflict,
        "OUTCOME_UNKNOWN" => ChangeError.OutcomeUnknown,
        "ROTATION_STOPPED" => ChangeError.RotationStopped,
        "VERSION_NOT_FOUND" => ChangeError.NoSuchVersion,
        _ => failure.Reason == MembershipReason.Denied ? ChangeError.RootRequired : null,
    };

    private Task<ManagedConfiguration> GetStateAsync(GetManagedConfigurationRequest request, CancellationToken cancellationToken) =>
        CallAsync(daemon, "reading the configuration", call => Service.GetManagedConfigurationAsync(request, call), cancellationToken);
}
