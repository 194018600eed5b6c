namespace Membership.Cli.Groups;

/// <summary>The program behind a client, as it describes itself.</summary>
internal sealed record ClientProcessJson(string Host, uint Pid, string Program, string Label)
{
    public static ClientProcessJson? From(Client.ClientProcess? process) =>
        process is null ? null : new ClientProcessJson(process.Host, process.ProcessId, process.Program, process.Label);
}
