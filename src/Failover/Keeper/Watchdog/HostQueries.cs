using System.Collections;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Watchdog;

/// <summary>Queries systemd and its tools about this host. Queries must not overlap.</summary>
/// <param name="pipe">The path of the named pipe that receives the query output.</param>
internal sealed class HostQueries(string pipe, ChildProcesses children)
{
    /// <summary>
    /// Returns how many descriptors systemd stores for the keeper's unit, or null if systemd does not respond or there is no unit.
    /// </summary>
    public Task<string?> CountStoredDescriptorsAsync() => UnitJobQuery.QueryPropertyAsync("NFileDescriptorStore", RunAsync);

    /// <summary>
    /// Returns the hypervisor that could pause this host, such as <c>kvm</c>, or null if the host is not a virtual machine.
    /// </summary>
    /// <exception cref="ResourceException">The query got no response and should be retried.</exception>
    public async Task<string?> DetectHypervisorAsync()
    {
        // Ignore the exit code: without a hypervisor, the tool prints "none" and exits with an error.
        var output = await RunAsync(["/bin/sh", "-c", "systemd-detect-virt --vm 2>/dev/null || :"]);
        return output?.Trim() switch
        {
            null => throw new ResourceException("systemd-detect-virt has not responded yet; retrying"),
            "none" => null,
            { Length: > 0 } hypervisor => hypervisor,
            _ => "systemd-detect-virt did not report whether this is a virtual machine",
        };
    }

    private async Task<string?> RunAsync(IReadOnlyList<string> command)
    {
        string[] environment =
        [
            .. Environment.GetEnvironmentVariables().Cast<DictionaryEntry>().Select(static variable => $"{variable.Key}={variable.Value}"),
        ];
        try
        {
            using var outputPipe = new CommandOutputPipe(pipe);
            return await outputPipe.RunAsync(children, new SpawnRequest(command, "/", environment), UnitJobQuery.CommandTimeout)
                is ({ IsSuccess: true }, var text)
                ? text
                : null;
        }
        catch (ResourceException)
        {
            return null;
        }
    }
}
