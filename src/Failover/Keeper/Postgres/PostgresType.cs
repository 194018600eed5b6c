using Membership.Keeper.Copies;
using Membership.Keeper.Resources;

namespace Membership.Keeper.Postgres;

/// <summary>The resource type <c>postgresql</c>. A run named <c>NAME@NODE</c> is a copy, and <c>NAME</c> is its primary role.</summary>
/// <remarks>There is no readiness check: every copy runs all the time, so a missing program shows as its failure.</remarks>
internal sealed class PostgresType(KeeperServices services) : IResourceType
{
    public ResourceDescriptor Descriptor => ResourceDescriptor.For<PostgresSettings>();

    public IResource Create(RunContext run) => CopyRegistry.IsCopy(run.Record.Name)
        ? new ReplicatedCopy(run, new PostgresData(run, services), services.Copies)
        : new RoleRun(run, services.Copies);
}
