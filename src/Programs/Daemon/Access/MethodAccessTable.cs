using Google.Protobuf.Reflection;
using Membership.V1;

namespace Membership.Daemon.Access;

/// <summary>The access requirements of one gRPC method.</summary>
/// <param name="Name">The full method name without the leading slash, such as <c>membership.v1.AdminService/Leave</c>.</param>
/// <param name="RequiredRole">The lowest role that may call the method.</param>
/// <param name="Mutates">True if the method changes state. Every call to such a method is audited.</param>
internal sealed record MethodAccess(string Name, Role RequiredRole, bool Mutates);

/// <summary>
/// Maps each gRPC method to the role that it requires, as declared in the proto descriptors. All calls to a method that is not in the table
/// are denied.
/// </summary>
internal sealed class MethodAccessTable
{
    /// <summary>
    /// The standard gRPC health and reflection services, whose proto files declare no roles. They are read-only, so the read role is
    /// sufficient.
    /// </summary>
    private static readonly (ServiceDescriptor Service, Role Needed)[] StandardServices =
    [
        (global::Grpc.Health.V1.Health.Descriptor, Role.Read),
        (global::Grpc.Reflection.V1.ServerReflection.Descriptor, Role.Read),
        (global::Grpc.Reflection.V1Alpha.ServerReflection.Descriptor, Role.Read),
    ];

    private readonly SortedDictionary<string, MethodAccess> _methods = new(StringComparer.Ordinal);

    private MethodAccessTable(IEnumerable<ServiceDescriptor> services)
    {
        foreach (var method in services.SelectMany(service => service.Methods))
        {
            var options = method.GetOptions();
            var needed = options?.GetExtension(AccessExtensions.Role) ?? Role.Unspecified;
            // Options is not null, because it supplied the role.
            if (needed != Role.Unspecified) Add(method, needed, options!.GetExtension(AccessExtensions.Mutates));
        }
        foreach (var (service, needed) in StandardServices)
        {
            foreach (var method in service.Methods) Add(method, needed, mutates: false);
        }
    }

    /// <summary>All methods, sorted by name.</summary>
    public IReadOnlyCollection<MethodAccess> All => _methods.Values;

    /// <summary>Builds the table for the <c>membership.v1</c> services and the health and reflection services.</summary>
    public static MethodAccessTable CreateDefault() => new(GetDeclaredServices());

    /// <summary>Builds a table for the given services. Used by tests.</summary>
    internal static MethodAccessTable Create(IEnumerable<ServiceDescriptor> services) => new(services);

    /// <summary>Returns every service declared in this project's proto files.</summary>
    public static IReadOnlyList<ServiceDescriptor> GetDeclaredServices() =>
    [
        .. new[]
        {
            AccessReflection.Descriptor, AdminReflection.Descriptor, FencingReflection.Descriptor, GroupReflection.Descriptor,
            HistoryReflection.Descriptor, LocksReflection.Descriptor, MembershipReflection.Descriptor, NodeReflection.Descriptor,
            ProblemsReflection.Descriptor, QuorumReflection.Descriptor, ResourcesReflection.Descriptor, WhatifReflection.Descriptor,
            WitnessReflection.Descriptor, ConfigurationReflection.Descriptor, LoginReflection.Descriptor, CheckpointsReflection.Descriptor,
            AlertsReflection.Descriptor, ParkingReflection.Descriptor,
        }
            .SelectMany(static file => file.Services).OrderBy(static service => service.FullName, StringComparer.Ordinal),
    ];

    /// <summary>
    /// Looks up a method by its full name, with or without the leading slash. Returns null if the method is not in the table and must be
    /// denied.
    /// </summary>
    public MethodAccess? Find(string name) => _methods.GetValueOrDefault(name.TrimStart('/'));

    private void Add(MethodDescriptor method, Role needed, bool mutates)
    {
        var name = $"{method.Service.FullName}/{method.Name}";
        _methods.Add(name, new MethodAccess(name, needed, mutates));
    }
}
