using System.Collections;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Watchdog;

/// <summary>Queries systemd and its tools about this host. Queries must not overlap.</summary>
/// <param name="pipe">The path of the named pipe that receives the query output.</param>
internal sealed class MachineQuestions(string pipe, Children children)
{
    /// <summary>Returns how many descriptors systemd stores for the keeper's unit, or null if systemd does not respond or there is no unit.</summary>
    public Task<string?> KeptDescriptorsAsync() => UnitJobs.PropertyAsync("NFileDescriptorStore", AskAsync);

    /// <summary>Returns the hypervisor that could pause this host, such as <c>kvm</c>, or null if the host is not a virtual machine.</summary>
    /// <exception cref="ResourceException">The query got no response and should be retried.</exception>
    public async Task<string?> PausedByAsync()
    {
        // Ignore the exit code: without a hypervisor, the tool prints "none" and exits with an error.
        var said = await AskAsync(["/bin/sh", "-c", "systemd-detect-virt --vm 2>/dev/null || :"]);
        return said?.Trim() switch
        {
            null => throw new ResourceException("systemd-detect-virt has not responded yet; retrying"),
            "none" => null,
            { Length: > 0 } hypervisor => hypervisor,
            _ => "systemd-detect-virt did not report whether this is a virtual machine",
        };
    }

    private async Task<string?> AskAsync(IReadOnlyList<string> command)
    {
        string[] environment = [.. Environment.GetEnvironmentVariables().Cast<DictionaryEntry>().Select(static variable => $"{variable.Key}={variable.Value}")];
        try
        {
            using var answers = new AnswerPipe(pipe);
            return await answers.AskAsync(children, new ProgramStart(command, "/", environment), UnitJobs.CommandMax) is ({ IsSuccess: true }, var text) ? text : null;
        }
        catch (ResourceException)
        {
            return null;
        }
    }
}
