namespace Membership.Client;

/// <summary>The program behind a lock holder, a waiter or a group member. The program describes itself, so this proves nothing.</summary>
/// <param name="Host">The name of its host.</param>
/// <param name="ProcessId">Its process id on that host, or 0 if it is unknown.</param>
/// <param name="Program">Its <see cref="MembershipClientOptions.ProgramName"/>.</param>
/// <param name="Label">Its <see cref="MembershipClientOptions.Label"/>.</param>
public sealed record ClientProcess(string Host, uint ProcessId, string Program, string Label)
{
    /// <summary>Formats the process, for example <c>mailer[4711] on web1 "batch 7"</c>.</summary>
    public override string ToString() =>
        (Program + (ProcessId > 0 ? $"[{ProcessId}]" : "") + (Host.Length > 0 ? $" on {Host}" : "")
        + (Label.Length > 0 ? $" \"{Label}\"" : "")).TrimStart();

    internal static ClientProcess? FromProto(V1.ClientIdentity? client) =>
        client is null || client.CalculateSize() == 0 ? null : new ClientProcess(client.Host, client.Pid, client.Program, client.Label);
}
