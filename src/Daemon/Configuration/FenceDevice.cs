namespace Membership.Daemon.Configuration;

/// <summary>A fence device: something that cuts the power of a node.</summary>
/// <param name="Agent">The program that controls it, such as <c>fence_ipmilan</c>.</param>
/// <param name="Parameters">The agent's parameters, spelled as in the configuration file.</param>
/// <param name="SecretFile">Absolute path of the file with its main secret, usually the password; null if it needs none.</param>
/// <param name="OffWithin">Time limit for all calls of the agent in one fencing operation.</param>
/// <param name="StaysOff">The node is not powered on again automatically.</param>
internal sealed record FenceDevice(
    string Agent, IReadOnlyDictionary<string, string> Parameters, string? SecretFile, TimeSpan OffWithin, bool StaysOff)
{
    /// <summary>The absolute paths under <c>secret_files</c>, by parameter name.</summary>
    public IReadOnlyDictionary<string, string> SecretFiles { get; init; } = new Dictionary<string, string>();

    /// <summary>Whether the file sets <c>off_within</c>, rather than leaving the default.</summary>
    public bool HasOffWithin { get; init; }

    /// <summary>Whether the device is never used, because it is unclear which node it powers. See <see cref="SharedDevices"/>.</summary>
    public bool IsAmbiguous { get; init; }

    /// <summary>Where the configuration file defines the device.</summary>
    public (string Path, int Line, int Column) Source { get; init; } = ("", 0, 0);

    /// <summary>The parameter that receives the content of <see cref="SecretFile"/>. One that is set elsewhere is never replaced.</summary>
    public string SecretFileParameter => FenceAgents.MainSecret(Agent) is var name && IsSet(name) ? FenceAgents.Password : name;

    /// <summary>The value of a parameter in either spelling; null if it is absent. As for an agent, the last one counts.</summary>
    public string? ValueOf(string name) => Parameters.LastOrDefault(each => FenceAgents.IsSameParameter(each.Key, name)).Value;

    /// <summary>Whether the agent receives this parameter, from the configuration or from a secret file.</summary>
    public bool Provides(string name) => IsSet(name) || (SecretFile is not null && FenceAgents.IsSameParameter(SecretFileParameter, name));

    private bool IsSet(string name) => Parameters.Keys.Concat(SecretFiles.Keys).Any(each => FenceAgents.IsSameParameter(each, name));
}
