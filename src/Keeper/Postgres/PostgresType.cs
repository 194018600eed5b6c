using Membership.Keeper.Replicas;
using Membership.Keeper.Resources;

namespace Membership.Keeper.Postgres;

/// <summary>The resource type <c>postgresql</c>. A hold named <c>NAME@NODE</c> is a copy, and <c>NAME</c> is its primary role.</summary>
/// <remarks>There is no readiness check: every copy runs all the time, so a missing program shows as its failure.</remarks>
internal sealed class PostgresType(KeeperServices services) : IResourceType
{
    public ResourceDescriptor Descriptor => ResourceDescriptor.For<PostgresSettings>();

    public IResource Create(HoldContext hold) => CopyRegistry.IsCopy(hold.Record.Name)
        ? new ReplicatedCopy(
            hold, new PostgresData(hold, services.Children, () => services.Node.Cluster), services.Copies)
        : new RoleHold(hold, services.Copies);
}
