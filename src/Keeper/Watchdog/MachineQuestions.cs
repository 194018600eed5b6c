using System.Collections;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Watchdog;

/// <summary>What systemd and its programs know of this machine, asked one after the other.</summary>
/// <param name="pipe">Path of a pipe for the answers.</param>
internal sealed class MachineQuestions(string pipe, Children children)
{
    /// <summary>How many descriptors systemd keeps for the unit of this keeper; null: it does not say, or there is no unit.</summary>
    public Task<string?> KeptDescriptorsAsync() => UnitJobs.PropertyAsync("NFileDescriptorStore", AskAsync);

    /// <summary>What can pause this machine, as <c>kvm</c>; null: it is no virtual one.</summary>
    /// <exception cref="ResourceException">There was no answer; ask again.</exception>
    public async Task<string?> PausedByAsync()
    {
        // It fails where it finds nothing, and says so.
        var said = await AskAsync(["/bin/sh", "-c", "systemd-detect-virt --vm 2>/dev/null || :"]);
        return said?.Trim() switch
        {
            null => throw new ResourceException("systemd-detect-virt has not answered yet, and is asked again"),
            "none" => null,
            { Length: > 0 } hypervisor => hypervisor,
            _ => "systemd-detect-virt does not say whether it is a virtual one",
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
