using Membership.V1;

namespace Membership.Client;

/// <summary>Membership of a process group, ended by disposing it: the mockable form of <see cref="ProcessGroup"/>.</summary>
public interface IProcessGroup : IAsyncDisposable
{
    /// <inheritdoc cref="ProcessGroup.Name"/>
    string Name { get; }

    /// <inheritdoc cref="ProcessGroup.Self"/>
    Member Self { get; }

    /// <inheritdoc cref="ProcessGroup.Members"/>
    IReadOnlyList<Member> Members { get; }

    /// <inheritdoc cref="ProcessGroup.SendAsync"/>
    Task<GroupReceipt> SendAsync(
        ReadOnlyMemory<byte> payload, DeliveryLevel level = DeliveryLevel.Agreed, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ProcessGroup.PostAsync"/>
    ValueTask<Task<GroupReceipt>> PostAsync(
        ReadOnlyMemory<byte> payload, DeliveryLevel level = DeliveryLevel.Agreed, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ProcessGroup.ReadAllAsync"/>
    IAsyncEnumerable<GroupUpdate> ReadAllAsync(CancellationToken cancellationToken = default);
}
