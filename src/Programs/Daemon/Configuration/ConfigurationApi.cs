using Google.Protobuf;
using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Configuration.Install;
using Membership.Daemon.Configuration.Keys;
using Membership.Daemon.Configuration.Review;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.Node;
using Membership.Quorum;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon.Configuration;

/// <summary>Implements ConfigurationService (proto/membership/v1/configuration.proto).</summary>
internal sealed class ConfigurationApi(
    DaemonContext node,
    ConfigurationFiles source,
    BundleStore store,
    BundleReview review,
    LocalEdits edits,
    ConfigurationApplier applier,
    KeyRequests keys,
    ConfigurationReloader reload,
    AccessControl access) : Proto.ConfigurationService.ConfigurationServiceBase, IDaemonModule
{
    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    public override Task<Proto.ManagedConfiguration> GetManagedConfiguration(
        Proto.GetManagedConfigurationRequest request, ServerCallContext context) =>
        ServeRootAsync(context, allowsBrowser: true, async _ =>
        {
            var state = await DescribeAsync(request.IncludeFile, context.CancellationToken);
            // The page server cannot read the configuration directory.
            if (request.IncludeFile && state is { Managed: true, FileContent.IsEmpty: true }
                && access.Identify(context) is ApiCaller.Browser)
                state.FileContent = ByteString.CopyFrom(await File.ReadAllBytesAsync(state.File, context.CancellationToken));
            return state;
        });

    public override Task<Proto.GetClusterKeysResponse> GetClusterKeys(Proto.GetClusterKeysRequest request, ServerCallContext context) =>
        ServeRootAsync(context, allowsBrowser: false, _ =>
            Task.FromResult(new Proto.GetClusterKeysResponse { KeyFile = ByteString.CopyFromUtf8(KeyFile.Format(reload.Keys)) }));

    public override Task<Proto.ConfigurationBundleContent> GetConfigurationBundle(
        Proto.GetConfigurationBundleRequest request, ServerCallContext context) =>
        ServeRootAsync(context, allowsBrowser: !request.IncludeSecrets, _ => Task.FromResult(ReadBundle(request)));

    public override Task<Proto.ApplyConfigurationResponse> ApplyConfiguration(
        Proto.ApplyConfigurationRequest request, ServerCallContext context) =>
        ServeRootAsync(
            context, allowsBrowser: true, user =>
                applier.ApplyAsync(request, $"{user}@{node.Identity.Self.Name}", context.CancellationToken));

    public override Task<Proto.RotateKeyResponse> RotateKey(Proto.RotateKeyRequest request, ServerCallContext context) =>
        ServeRootAsync(context, allowsBrowser: false, async _ =>
        {
            if (!source.Directory.IsManaged)
                throw RichError.Of(StatusCode.FailedPrecondition, "NOT_MANAGED", DistributionWorker.UnmanagedError).ToException();
            if (await keys.RotateAsync(context.CancellationToken) is { } reason)
                throw RichError.Of(StatusCode.FailedPrecondition, "ROTATION_STOPPED", reason).ToException();
            return new Proto.RotateKeyResponse
            {
                KeyId = reload.Keys.First(static key => key.Active).Id,
                WitnessKeyId = node.CurrentConfiguration.Value.Quorum.Witness?.Enrollment?.KeyId ?? 0,
                Nodes = { node.CurrentConfiguration.Value.Nodes.Where(static each => !each.IsNonVotingMember).Select(each => each.Name) },
            };
        });

    private static Proto.BundleVersion ToProto(DesiredVersion version, IEnumerable<StoredVersion> stored) => new()
    {
        Version = version.Version,
        Digest = version.Digest,
        Author = version.Author,
        StoredUnixMs = stored.FirstOrDefault(each => each.Version.Digest == version.Digest)?.StoredAt.ToUnixTimeMilliseconds() ?? 0,
    };

    /// <summary>Serves a call by root. The role admin is not enough, because its holder could become root on every node.</summary>
    /// <param name="allowsBrowser">Whether a session that root has opened on the web page may make the call too.</param>
    private async Task<T> ServeRootAsync<T>(ServerCallContext context, bool allowsBrowser, Func<string, Task<T>> serve)
    {
        var caller = access.Identify(context);
        var session = (caller as ApiCaller.Browser)?.Session;
        if (!caller.IsLocalRoot && !(allowsBrowser && session is { MayConfigure: true }))
            throw RichError.Of(
                StatusCode.PermissionDenied, AccessControl.DeniedReason,
                $"only root on a node may read or change the managed configuration; you are {caller.Identity}."
                + (session is null ? "" : " The web page needs a login by root, and api.login.configure: true.")).ToException();
        try
        {
            return await serve(session is null ? access.GetUserName(caller) : $"{session.User}/page").WithStoppedAsRpcError();
        }
        catch (Exception error) when (BundleStore.IsFileError(error))
        {
            throw RichError.Of(StatusCode.FailedPrecondition, "CONFIGURATION_REFUSED", error.Message).ToException();
        }
    }

    private async Task<Proto.ManagedConfiguration> DescribeAsync(bool includesFile, CancellationToken cancellationToken)
    {
        var (state, view, isActive) = await node.Host.QueryAsync(
            ring => (DistributionSnapshot.Capture(ring.Node), ring.Node.View, IsActive(ring.Node)), cancellationToken);
        var (stored, committed) = (store.ListVersions(), source.Committed);
        return new Proto.ManagedConfiguration
        {
            Managed = source.Directory.IsManaged,
            File = source.Directory.ConfigurationFile,
            Desired = state is null ? null : ToProto(state.Desired, stored),
            InstalledVersion = (committed is null ? source.Installed : committed.Installed)?.Version ?? 0,
            FileContent = includesFile && committed is { Installed: not null } ? ByteString.CopyFrom(committed.Content) : ByteString.Empty,
            HighestNodeId = (await review.FindHighestNodeIdAsync(cancellationToken)).Value,
            StateDirectory = Path.GetFullPath(node.StateDirectory),
            Edited = edits.IsFileEdited(),
            EditedSecrets = { includesFile ? edits.ListEditedSecrets() : [] },
            Stored = { stored.Where(static each => each.Version.Version > 0).Select(each => ToProto(each.Version, stored)) },
            Active = isActive,
            Nodes =
            {
                node.CurrentConfiguration.Value.Nodes.OrderBy(static each => each.Id).Select(each => new Proto.NodeInstallation
                {
                    Node = each.Id.Value,
                    Name = each.Name,
                    Present = view?.Members.Any(member => member.Node == each.Id) == true,
                    InstalledVersion = state?.Members.GetValueOrDefault(each.Id)?.IsInstalled == true ? state.Desired.Version : 0,
                    Error = state?.GetError(each.Id) ?? "",
                }),
            },
        };
    }

    /// <summary>Returns true if all members have installed the desired version and agreed on its nodes and resources.</summary>
    private bool IsActive(MembershipNode ring)
    {
        var (file, members) = (reload.Offered, ring.Distribution.Members);
        return members.Count == ring.View?.Members.Count && members.Values.All(static member => member.IsInstalled)
            && ring.Configuration.Active == file.VoterSet && ring.Configuration.Upcoming.Count == 0
            && file.Nodes.All(each => node.CurrentConfiguration.Value.FindNode(each.Id)?.Votes == each.Votes)
            && ring.RingState == Totem.TotemState.Operational
            && (file.HasResourcesOf(ring.Resources) || file.Resources.Count + ring.Resources.Resources.Count == 0);
    }

    private Proto.ConfigurationBundleContent ReadBundle(Proto.GetConfigurationBundleRequest request)
    {
        var stored = store.ListVersions().FirstOrDefault(each => each.Version.Version == request.Version);
        var content = store.LoadContent(stored?.Version.Digest)
            ?? throw RichError.Of(
                StatusCode.NotFound, "VERSION_NOT_FOUND",
                $"this node does not have version {request.Version}. A node keeps the last {BundleStore.VersionsMax} versions that it "
                + "has installed.").ToException();
        var response = new Proto.ConfigurationBundleContent { File = ByteString.CopyFrom(content.File) };
        if (!request.IncludeSecrets) return response;
        foreach (var (name, secret) in content.Secrets) response.Secrets[name] = ByteString.CopyFrom(secret);
        return response;
    }
}
