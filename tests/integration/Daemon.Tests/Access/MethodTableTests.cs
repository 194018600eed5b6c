using Google.Protobuf;
using Google.Protobuf.Reflection;
using Membership.Daemon.Access;
using Membership.V1;

namespace Membership.Daemon.Tests.Access;

public sealed class MethodTableTests
{
    [Fact]
    public void Every_rpc_in_the_proto_files_declares_a_required_role()
    {
        var missing =
            from service in MethodAccessTable.GetDeclaredServices()
            from method in service.Methods
            where (method.GetOptions()?.GetExtension(AccessExtensions.Role) ?? Role.Unspecified) == Role.Unspecified
            select method.FullName;

        Assert.Empty(missing);
    }

    /// <summary>
    /// Every method that requires the operate or admin role is marked as mutating, and so audited, unless it changes no state.
    /// </summary>
    [Fact]
    public void Operator_and_admin_methods_are_audited_unless_they_change_no_state()
    {
        var unaudited =
            from service in MethodAccessTable.GetDeclaredServices()
            from method in service.Methods
            let options = method.GetOptions()
            where options?.GetExtension(AccessExtensions.Role) is Role.Operate or Role.Admin
                && !options.GetExtension(AccessExtensions.Mutates)
            select method.Name;

        // RedeemLogin writes an audit line of its own, because its request is a secret.
        Assert.Equal(
            [
                "GetClusterKeys", "GetConfigurationBundle", "GetDecisions", "GetManagedConfiguration", "GuardStop", "RedeemLogin",
                "TestMachine",
            ],
            unaudited.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Method_table_covers_every_service_in_the_proto_files()
    {
        var declared = typeof(AccessReflection).Assembly.GetTypes()
            .Where(type =>
                type.GetMethod(
                    "BindService",
                    [
                        typeof(global::Grpc.Core.ServiceBinderBase),
                        type.GetNestedTypes().FirstOrDefault(nested => nested.Name.EndsWith("Base", StringComparison.Ordinal))
                            ?? typeof(object),
                    ]) is not null)
            .Select(type => type.Name).Order(StringComparer.Ordinal);

        Assert.Equal(declared, MethodAccessTable.GetDeclaredServices().Select(service => service.Name).Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData("membership.v1.MembershipService/GetStatus", Role.Read, false)]
    [InlineData("/membership.v1.MembershipService/Multicast", Role.App, false)]
    [InlineData("membership.v1.AdminService/Leave", Role.Operate, true)]
    [InlineData("membership.v1.AdminService/SetVotes", Role.Admin, true)]
    [InlineData("membership.v1.ResourceService/GetResources", Role.Read, false)]
    [InlineData("membership.v1.ResourceService/ActOnResource", Role.Operate, true)]
    [InlineData("membership.v1.ResourceService/ConfirmNodeDown", Role.Admin, true)]
    [InlineData("membership.v1.ResourceService/StartResourceWithout", Role.Admin, true)]
    [InlineData("membership.v1.ResourceService/ConfirmResourceStopped", Role.Admin, true)]
    [InlineData("membership.v1.FencingService/GetMachines", Role.Read, false)]
    [InlineData("membership.v1.WhatIfService/Simulate", Role.Read, false)]
    [InlineData("membership.v1.CheckpointService/GetCheckpoint", Role.Read, false)]
    [InlineData("membership.v1.CheckpointService/ListCheckpoints", Role.Read, false)]
    [InlineData("membership.v1.CheckpointService/PutCheckpoint", Role.App, false)]
    [InlineData("membership.v1.CheckpointService/DeleteCheckpoint", Role.App, false)]
    [InlineData("membership.v1.CheckpointService/AcceptCheckpointLoss", Role.Admin, true)]
    [InlineData("membership.v1.FencingService/TestMachine", Role.Operate, false)]
    [InlineData("membership.v1.FencingService/SwitchMachine", Role.Admin, true)]
    [InlineData("membership.v1.FencingService/RequestFencing", Role.Admin, true)]
    [InlineData("membership.v1.FaultService/Freeze", Role.Admin, true)]
    [InlineData("grpc.health.v1.Health/Check", Role.Read, false)]
    [InlineData("grpc.reflection.v1.ServerReflection/ServerReflectionInfo", Role.Read, false)]
    public void Method_table_has_the_roles_declared_in_the_proto_files(string name, Role needed, bool mutates)
    {
        var method = MethodAccessTable.CreateDefault().Find(name);

        Assert.Equal((needed, mutates), (method?.RequiredRole, method?.Mutates));
    }

    [Fact]
    public void A_method_without_a_role_is_not_in_the_table()
    {
        var file = new FileDescriptorProto
        {
            Name = "careless.proto",
            Package = "careless",
            MessageType = { new DescriptorProto { Name = "M" } },
            Service =
            {
                new ServiceDescriptorProto
                {
                    Name = "S",
                    Method = { new MethodDescriptorProto { Name = "Run", InputType = ".careless.M", OutputType = ".careless.M" } },
                },
            },
        };
        var services = FileDescriptor.BuildFromByteStrings([file.ToByteString()])[0].Services;

        var table = MethodAccessTable.Create(services);

        Assert.Null(table.Find("careless.S/Run"));
        Assert.Null(table.Find("careless.S/Other"));
        Assert.Null(table.Find(""));
    }
}
