using System.Diagnostics;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Encodes lists of <see cref="NotReadyResource"/>.</summary>
internal static class ReadinessCodec
{
    internal static void WriteAll(StateWriter writer, IReadOnlyList<NotReadyResource> resources)
    {
        writer.WriteUInt16((ushort)resources.Count);
        foreach (var (name, cause) in resources)
        {
            writer.WriteString(name);
            writer.WriteByte((byte)cause);
        }
    }

    internal static NotReadyResource[] ReadAll(ref StateReader reader)
    {
        var resources = new NotReadyResource[reader.ReadCount(sizeof(uint) + 1)];
        for (var i = 0; i < resources.Length; i++)
        {
            resources[i] = new NotReadyResource(reader.ReadString(), (NotReadyCause)reader.ReadByte());
            if (!Enum.IsDefined(resources[i].Cause)) reader.MarkFailed();
        }

        return resources;
    }
}

/// <summary>A member that could not start a resource now.</summary>
public readonly record struct NotReadyNode(NodeId Node, NotReadyCause Cause)
{
    /// <summary>The cause as a clause about the resource, such as "its script is missing or not executable".</summary>
    public string Reason => Describe().Reason;

    /// <summary>The stable code of <see cref="Reason"/>, from <see cref="ReasonCodes"/>.</summary>
    public string Code => Describe().Code;

    private (string Code, string Reason) Describe() => Cause switch
    {
        NotReadyCause.UnitMissing => (ReasonCodes.UnitMissing, "its systemd unit is not installed"),
        NotReadyCause.UnitMasked => (ReasonCodes.UnitMasked, "its systemd unit is masked"),
        NotReadyCause.ScriptMissing => (ReasonCodes.ScriptMissing, "its script is missing or not executable"),
        NotReadyCause.ProgramMissing => (ReasonCodes.ProgramMissing, "its program is missing or not executable"),
        NotReadyCause.HealthCommandMissing => (ReasonCodes.ProgramMissing, "its health command is missing or not executable"),
        NotReadyCause.InterfaceMissing => (ReasonCodes.InterfaceMissing, "there is no network interface for it"),
        NotReadyCause.NoCarrier => (ReasonCodes.NoCarrier, "its network interface is down or has no carrier"),
        NotReadyCause.AgentMissing => (ReasonCodes.AgentMissing, "its OCF agent is not installed"),
        NotReadyCause.DeviceMissing => (ReasonCodes.DeviceMissing, "its device does not exist"),
        NotReadyCause.ImageMissing => (ReasonCodes.ImageMissing, "its container image is missing"),
        NotReadyCause.ForwardingOff => (ReasonCodes.ForwardingOff, "IP forwarding is off"),
        NotReadyCause.RouterListening => (ReasonCodes.RouterListening, "it is still listening for other routers"),
        NotReadyCause.StateUnwritable => (ReasonCodes.StateUnwritable, "the keeper's directory is full or read-only"),
        NotReadyCause.ProbeFails => (ReasonCodes.ProbeFails, "its probe cannot tell whether it is running"),
        NotReadyCause.AccountMissing => (ReasonCodes.AccountMissing, "its user or group does not exist"),
        NotReadyCause.SecretMissing => (ReasonCodes.SecretMissing, "one of its secret files is missing"),
        NotReadyCause.ServiceDown => (ReasonCodes.ServiceDown, "its health check fails"),
        _ => throw new UnreachableException($"cause {Cause}"),
    };
}
