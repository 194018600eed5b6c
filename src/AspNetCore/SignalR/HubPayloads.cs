using Membership.AspNetCore.Messaging;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;

namespace Membership.AspNetCore.SignalR;

/// <summary>Encodes the last fields of a message: a hub message, serialized once for each protocol.</summary>
internal static class HubPayloads
{
    public static void WritePayloads(this InstanceMessageWriter writer, HubMessage message, params ReadOnlySpan<IHubProtocol> protocols)
    {
        foreach (var protocol in protocols)
        {
            writer.WriteString(protocol.Name);
            int start = writer.BeginBytes();
            protocol.WriteMessage(message, writer);
            writer.EndBytes(start);
        }
    }

    public static SerializedHubMessage ReadPayloads(this ref InstanceMessageReader reader)
    {
        var payloads = new List<SerializedMessage>(1);
        while (!reader.IsAtEnd) payloads.Add(new SerializedMessage(reader.ReadString(), reader.ReadBytes()));
        return new SerializedHubMessage(payloads);
    }
}
