using Google.Protobuf;
using Membership.Daemon.Access;
using Membership.Daemon.History;
using Membership.V1;

namespace Membership.Daemon.Tests.History;

/// <summary>The history shows state-changing calls as the commands that an operator types.</summary>
public class CommandTextTests
{
    private static readonly (IMessage Request, string Expected)[] Cases =
    [
        (new ActOnResourceRequest { Name = "web", Action = ResourceAction.Clear }, "ran `mbr resource clear web`"),
        (new ActOnResourceRequest { Name = "web", Action = ResourceAction.Clear, Node = 2 }, "ran `mbr resource clear web --node n2`"),
        (new ActOnResourceRequest { Name = "web", Action = ResourceAction.Move, Node = 3 }, "ran `mbr resource move web n3`"),
        (new ActOnResourceRequest { Name = "web", Action = ResourceAction.Move }, "ran `mbr resource move web`"),
        (new ActOnResourceRequest { Name = "web", Action = ResourceAction.Restart }, "ran `mbr resource restart web`"),
        (new ActOnResourceRequest { Name = "web", Action = ResourceAction.Start }, "ran `mbr resource start web`"),
        (new ActOnResourceRequest { Name = "web", Action = ResourceAction.Stop }, "ran `mbr resource stop web`"),
        (new ActOnResourceRequest { Name = "web", Action = ResourceAction.Hold }, "ran `mbr resource hold web`"),
        (new ActOnResourceRequest { Name = "web", Action = ResourceAction.Release }, "ran `mbr resource release web`"),
        (new SetNodeStandbyRequest { Node = 1 }, "ran `mbr node online n1`"),
        (new SetNodeStandbyRequest { Node = 1, Standby = true }, "ran `mbr node standby n1`"),
        (new ConfirmNodeDownRequest { Node = 2 }, "ran `mbr node confirm-down n2`"),
        (new ConfirmResourceStoppedRequest { Name = "db", Node = 2 }, "ran `mbr resource confirm-stopped db n2`"),
        (new StartResourceWithoutRequest { Name = "db", Nodes = { 1, 2 } }, "ran `mbr resource start db --without n1 --without n2`"),
        (new PromoteCopyRequest { Name = "db", Node = 2, LoseWrites = true }, "ran `mbr resource promote db n2 --lose-writes`"),
        (new RebuildCopyRequest { Name = "db", Node = 2 }, "ran `mbr resource rebuild db n2`"),
        (new SetBalancerServerRequest { Name = "lb", Server = "10.0.0.11", Weight = 0 }, "ran `mbr balancer weight lb 10.0.0.11 0`"),
        (new SetBalancerServerRequest { Name = "lb", Server = "10.0.0.11", Mode = BalancerServerMode.Drained },
            "ran `mbr balancer drain lb 10.0.0.11`"),
        (new LeaveRequest(), "ran `mbr node stop`"),
        (new LeaveRequest { Force = true }, "ran `mbr node stop --force`"),
        (new StopClusterRequest(), "ran `mbr cluster stop`"),
        (new ExpelRequest { Node = 2, Reason = "dlm" }, "expelled n2 (dlm)"),
        (new SwitchMachineRequest { Node = 2 }, "ran `mbr fence off n2`"),
        (new SwitchMachineRequest { Node = 2, On = true }, "ran `mbr fence on n2`"),
        (new RequestFencingRequest { Node = 2, Resource = "dlm" }, "ran `mbr fence request n2 --for dlm`"),
        (new SetVotesRequest { Node = 2, Votes = 3 }, "ran `mbr quorum set-votes n2 3`"),
        (new SetExpectedVotesRequest { Votes = 2 }, "ran `mbr quorum set-expected 2`"),
        (new CancelWaitForAllRequest(), "ran `mbr quorum cancel-wait-for-all`"),
        (new CreateLoginRequest(), "ran `mbr page login`"),
        (new RevokeLoginsRequest { Id = "0a1b2c3d" }, "ran `mbr page revoke 0a1b2c3d`"),
        (new RevokeLoginsRequest { User = "alice" }, "ran `mbr page revoke --user alice`"),
        (new RevokeLoginsRequest(), "ran `mbr page revoke --all`"),
        (new RotateKeyRequest(), "ran `mbr key rotate`"),
        (new ApplyConfigurationRequest(), "ran `mbr config apply`"),
        (new ApplyConfigurationRequest { Command = "resource set db" }, "changed the configuration with `mbr resource set db`"),
        (new ReloadRequest { Apply = true, Everywhere = true }, "ran `mbr config reload`"),
        (new ReloadRequest { Apply = true }, "reloaded the local configuration file"),
        (new HideProblemRequest { Id = "link:n1", ForMs = 28_800_000 }, "ran `mbr problem hide link:n1 --for 8h`"),
        (new HideProblemRequest { Id = "link:n1" }, "ran `mbr problem show link:n1`"),
        (new RevokeLocksRequest { Node = 2, Session = 4 }, "revoked the locks of session 4 of n2 with `mbr lock release`"),
        (new TestAlertsRequest { Name = "ops" }, "ran `mbr alert test ops`"),
        (new AcceptCheckpointLossRequest(), "ran `mbr checkpoint accept-loss`"),
        (new SetFaultsRequest { Faults = { new Fault(), new Fault() } }, "injected 2 network faults"),
        (new SetFaultsRequest(), "removed all injected network faults"),
        (new FreezeRequest { DurationMs = 1500 }, "froze the daemon for 1500ms"),
    ];

    [Fact]
    public void Requests_are_shown_as_commands() =>
        Assert.All(Cases, each => Assert.Equal($"root {each.Expected} on n1", Describe(each.Request)));

    [Fact]
    public void Every_state_changing_method_of_a_node_has_a_case()
    {
        var requests =
            from service in MethodAccessTable.GetDeclaredServices()
            where service != WitnessService.Descriptor
            from method in service.Methods
            where method.GetOptions().GetExtension(AccessExtensions.Mutates)
            select method.InputType.Name;

        Assert.Equal(requests.Order(), Cases.Select(static each => each.Request.Descriptor.Name).Distinct().Order());
    }

    [Fact]
    public void Call_without_a_valid_request_is_shown_by_its_method()
    {
        Assert.Equal("root called Service/Method on n1", Describe(null));
        Assert.Equal("root called Service/Method on n1", Describe(new ActOnResourceRequest { Name = "web" }));
    }

    [Fact]
    public void Arguments_cannot_add_lines_or_terminal_escapes() =>
        Assert.DoesNotContain(Describe(new ActOnResourceRequest { Name = "a\n\u001b[2J", Action = ResourceAction.Stop }), char.IsControl);

    private static string Describe(IMessage? request) =>
        MbrCommandFormatter.Describe(new AuditedCall("root", "uid:0", "Service/Method", request, null), "n1", static id => $"n{id}");
}
