using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Grpc.Core;
using Membership.Grpc.Errors;
using Membership.Grpc.Messages;
using Membership.Settings;
using Membership.V1;
using Status = Grpc.Core.Status;

namespace Membership.Daemon.Access;

/// <summary>Decides who sees <see cref="ConfidentialText"/>. All that leaves the daemon, except for its log, passes through here.</summary>
internal static partial class Disclosure
{
    /// <summary>The role <c>read</c> is often granted to everybody, and <c>app</c> to programs that face the network.</summary>
    public const Role RequiredRole = Role.Operate;

    private static readonly byte[] BeginBytes = Encoding.UTF8.GetBytes([ConfidentialText.Begin]);

    /// <summary>Returns a reply or an error as a caller with this role may see it.</summary>
    /// <param name="getRole">Is called only for a reply that may hold confidential text.</param>
    public static object Filter(object reply, Func<Role> getRole) => reply switch
    {
        RpcException error => Filter(error, getRole() >= RequiredRole ? ConfidentialText.Reveal : Withhold),
        IMessage message when !IsApplicationData(message) =>
            getRole() < RequiredRole ? Withhold(message)
            : message.ToByteArray().AsSpan().IndexOf(BeginBytes) >= 0 ? MessageTexts.Rewrite(message, ConfidentialText.Reveal)
            : message,
        _ => reply,
    };

    /// <summary>Returns a copy of the message without its confidential text.</summary>
    public static T Withhold<T>(T message)
        where T : IMessage => MessageTexts.Rewrite(message, Withhold);

    /// <summary>Replaces each confidential piece of the text.</summary>
    public static string Withhold(string text) => ConfidentialPattern().Replace(text, $"${{lead}}{InlineSecrets.Placeholder}");

    /// <summary>The names and values that applications choose must return unchanged, and never quote a command.</summary>
    private static bool IsApplicationData(IMessage message) => message is SubscribeResponse || message.Descriptor.File.Name
        is "membership/v1/locks.proto" or "membership/v1/group.proto" or "membership/v1/checkpoints.proto";

    private static RpcException Filter(RpcException error, Func<string, string> rewrite)
    {
        var detail = rewrite(error.Status.Detail ?? "");
        if (detail == (error.Status.Detail ?? "")) return error;
        return RichError.From(error) is { } rich
            ? (rich with { Message = detail, Metadata = rich.Metadata.ToDictionary(static each => each.Key, each => rewrite(each.Value)) })
                .ToException()
            : new RpcException(new Status(error.StatusCode, detail));
    }

    /// <summary>Matches a marked piece, or the rest of a text from release 0.3.0 after the words with which it begins to quote.</summary>
    /// <remarks>That release has no marks. Its texts arrive from its keepers and members, and stay in the fencing history.</remarks>
    [GeneratedRegex("""
        ⟦[^⟧]*⟧?
        | (?<lead>
            (?: ;[ ]last[ ]output | [ ]and[ ]printed | ;[ ]journal | [ ]reports | container's[ ](?:state|ID) | has[ ]errors
              | (?:exited[ ]with[ ]code|killed[ ]by[ ]signal)[ ]\d+ (?:[ ]\([^)]*\))? \)?
              | (?:timed[ ]out[ ]after|did[ ]not[ ]finish[ ]within)[ ][\d.]+[ ]s
              | of[ ]agent[ ]\S+[ ]was[ ]refused | has[ ]an[ ]error | :[ ]error | ERROR | FATAL | PANIC | Exception )
            :[ ])
          (?!⟦) .+
        """, RegexOptions.IgnorePatternWhitespace | RegexOptions.Singleline | RegexOptions.ExplicitCapture)]
    private static partial Regex ConfidentialPattern();
}
