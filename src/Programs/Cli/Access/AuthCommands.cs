using System.CommandLine;
using Membership.V1;

namespace Membership.Cli.Access;

/// <summary><c>mbr auth</c>: shows the caller's identity, role and permissions on a daemon.</summary>
internal static class AuthCommands
{
    // Maps each command to the gRPC method it calls. If it calls several, this is the one that requires the highest role.
    private static readonly Dictionary<string, string> MethodsByCommand = new(StringComparer.Ordinal)
    {
        ["status"] = "MembershipService/GetStatus",
        ["watch"] = "MembershipService/WatchViews",
        ["node list"] = "MembershipService/GetStatus",
        ["node stop"] = "AdminService/Leave",
        ["cluster stop"] = "AdminService/StopCluster",
        ["link list"] = "MembershipService/GetStatus",
        ["link matrix"] = "MembershipService/GetStatus",
        ["view list"] = "MembershipService/WatchViews",
        ["ring tail"] = "MembershipService/Subscribe",
        ["ring send"] = "MembershipService/Multicast",
        ["quorum status"] = "QuorumService/GetQuorum",
        ["quorum watch"] = "QuorumService/WatchQuorum",
        ["quorum set-expected"] = "AdminService/SetExpectedVotes",
        ["quorum set-votes"] = "AdminService/SetVotes",
        ["quorum cancel-wait-for-all"] = "AdminService/CancelWaitForAll",
        ["group list"] = "GroupService/ListGroups",
        ["group members"] = "GroupService/GetGroup",
        ["group watch"] = "GroupService/WatchGroup",
        ["group send"] = "GroupService/Session",
        ["checkpoint list"] = "CheckpointService/ListCheckpoints",
        ["checkpoint get"] = "CheckpointService/GetCheckpoint",
        ["checkpoint put"] = "CheckpointService/PutCheckpoint",
        ["checkpoint delete"] = "CheckpointService/DeleteCheckpoint",
        ["checkpoint accept-loss"] = "CheckpointService/AcceptCheckpointLoss",
        ["state list"] = "CheckpointService/ListCheckpoints",
        ["state show"] = "CheckpointService/GetCheckpoint",
        ["state reset"] = "CheckpointService/PutCheckpoint",
        ["state clear"] = "CheckpointService/PutCheckpoint",
        ["resource list"] = "ResourceService/GetResources",
        ["resource show"] = "ResourceService/GetResources",
        ["resource move"] = "ResourceService/ActOnResource",
        ["resource start"] = "ResourceService/ActOnResource",
        ["resource stop"] = "ResourceService/ActOnResource",
        ["resource enable"] = "ResourceService/ActOnResource",
        ["resource disable"] = "ResourceService/ActOnResource",
        ["resource restart"] = "ResourceService/ActOnResource",
        ["resource hold"] = "ResourceService/ActOnResource",
        ["resource release"] = "ResourceService/ActOnResource",
        ["resource clear"] = "ResourceService/ActOnResource",
        ["resource cleanup"] = "ResourceService/ActOnResource",
        ["balancer show"] = "ResourceService/GetResources",
        ["balancer drain"] = "ResourceService/SetBalancerServer",
        ["balancer disable"] = "ResourceService/SetBalancerServer",
        ["balancer enable"] = "ResourceService/SetBalancerServer",
        ["balancer weight"] = "ResourceService/SetBalancerServer",
        ["node standby"] = "ResourceService/SetNodeStandby",
        ["node online"] = "ResourceService/SetNodeStandby",
        ["node unstandby"] = "ResourceService/SetNodeStandby",
        ["node confirm-down"] = "ResourceService/ConfirmNodeDown",
        ["fence list"] = "FencingService/GetMachines",
        ["fence test"] = "FencingService/TestMachine",
        ["fence off"] = "FencingService/SwitchMachine",
        ["fence on"] = "FencingService/SwitchMachine",
        ["fence request"] = "FencingService/RequestFencing",
        ["fence history"] = "FencingService/GetFencingHistory",
        ["alert test"] = "AlertService/TestAlerts",
        ["why"] = "ResourceService/ExplainResource",
        ["history"] = "HistoryService/GetHistory",
        ["whatif"] = "WhatIfService/Simulate",
        ["auth whoami"] = "AdminService/WhoAmI",
    };

    /// <summary>Builds <c>mbr auth whoami</c>.</summary>
    public static Command CreateWhoAmICommand(CliHost host) =>
        new Command("whoami", "Show your identity, your role and the rule that granted the role.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                var response = await QueryIdentityAsync(context, "", cancellationToken);
                context.WriteResult(
                    () => new IdentityJson(response.Identity, FormatRole(response.Role), response.Because),
                    $"{response.Identity} has the role {FormatRole(response.Role)}: {response.Because}");
                return ExitCode.Ok;
            });

    /// <summary>Builds <c>mbr auth can-i</c>.</summary>
    public static Command CreateCanICommand(CliHost host)
    {
        var methodOrCommand = new Argument<string[]>("METHOD|VERB")
        {
            Description = "A gRPC method such as AdminService/SetVotes, or an mbr command such as: node stop.",
            Arity = ArgumentArity.OneOrMore,
        };
        var command = new Command(
            "can-i", "Check whether you may call a method or run a command. Exits 0 if allowed, 5 if denied.") { methodOrCommand };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var method = ResolveMethod(string.Join(' ', parse.GetRequiredValue(methodOrCommand)));
            var response = await QueryIdentityAsync(context, method, cancellationToken);
            context.WriteResult(
                () => new PermissionJson(
                    response.Allowed, method, FormatRole(response.Needed), response.Identity, FormatRole(response.Role), response.Because),
                $"{(response.Allowed ? "yes" : "no")}: {method} requires the role {FormatRole(response.Needed)}; "
                + $"{response.Identity} has the role {FormatRole(response.Role)} ({response.Because})");
            return response.Allowed ? ExitCode.Ok : ExitCode.Denied;
        });
    }

    /// <summary>Resolves a full method name, a short method name or an mbr command to the fully qualified gRPC method name.</summary>
    internal static string ResolveMethod(string text)
    {
        var method = MethodsByCommand.GetValueOrDefault(text, text);
        var slash = method.IndexOf('/', StringComparison.Ordinal);
        if (slash < 0)
            throw new CliException(
                ErrorCatalogue.InvalidCommandLine,
                ("problem", $"\"{text}\" is neither a gRPC method such as AdminService/SetVotes nor a command that calls one"),
                ("help", "mbr auth can-i --help"));
        return method[..slash].Contains('.', StringComparison.Ordinal) ? method : $"membership.v1.{method}";
    }

    private static async Task<WhoAmIResponse> QueryIdentityAsync(CommandContext context, string method, CancellationToken cancellationToken)
    {
        await using var daemon = await context.ConnectAsync(cancellationToken);
        return await context.WithinTimeoutAsync(
            "reading your identity",
            token => daemon.CallAsync(
                "Asking who one is", call => daemon.RawAdminService.WhoAmIAsync(new WhoAmIRequest { Can = method }, call), token),
            cancellationToken);
    }

    private static string FormatRole(Role role) => role == Role.Unspecified ? "none" : role.ToString().ToLowerInvariant();
}
