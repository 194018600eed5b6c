namespace Membership.Client;

/// <summary>The cluster as an application uses it: the mockable form of <see cref="MembershipClient"/>.</summary>
public interface IMembershipClient
{
    /// <inheritdoc cref="MembershipClient.Locks"/>
    ILockClient Locks { get; }

    /// <inheritdoc cref="MembershipClient.Checkpoints"/>
    ICheckpointClient Checkpoints => throw new NotSupportedException($"{GetType().Name} does not implement {nameof(Checkpoints)}");

    /// <inheritdoc cref="MembershipClient.Services"/>
    IServiceClient Services => throw new NotSupportedException($"{GetType().Name} does not implement {nameof(Services)}");

    /// <inheritdoc cref="MembershipClient.Resources"/>
    IResourceClient Resources { get; }

    /// <inheritdoc cref="MembershipClient.Problems"/>
    IProblemClient Problems { get; }

    /// <summary>Gets the nodes and the quorum state as the daemon currently sees them.</summary>
    Task<ClusterSnapshot> GetClusterAsync(CancellationToken cancellationToken = default);

    /// <summary>Streams the nodes and the quorum state: now, after every change, and when the connection is lost or restored.</summary>
    IAsyncEnumerable<ClusterSnapshot> WatchClusterAsync(CancellationToken cancellationToken = default);

    /// <inheritdoc cref="MembershipClient.JoinAsync"/>
    Task<IProcessGroup> JoinAsync(string group, GroupOptions? options = null, CancellationToken cancellationToken = default);

    /// <summary>Gets the members of every process group, by group name.</summary>
    Task<IReadOnlyDictionary<string, IReadOnlyList<Member>>> GetGroupsAsync(CancellationToken cancellationToken = default);

    /// <summary>Gets the members of a group with their hosts, processes and labels. A process is null where it is unknown.</summary>
    Task<IReadOnlyDictionary<Member,
        ClientProcess?>> GetMemberProcessesAsync(string group, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(GetMemberProcessesAsync)}");

    /// <inheritdoc cref="MembershipClient.WatchGroupAsync"/>
    IAsyncEnumerable<GroupUpdate> WatchGroupAsync(
        string group, GroupWatchOptions? options = null, CancellationToken cancellationToken = default);
}
