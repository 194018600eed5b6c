using System.Diagnostics;
using Membership.Configuration;
using Membership.Daemon.Alerts.Formats;
using Membership.KeeperContract;

namespace Membership.Daemon.Alerts;

/// <summary>The outcome of one attempt to deliver a message.</summary>
/// <param name="Error">Null if the receiver accepted the message, or else the reason.</param>
internal sealed record DeliveryResult(string? Error)
{
    /// <summary>The pause that the receiver has asked for.</summary>
    public TimeSpan RetryAfter { get; init; }

    /// <summary>Advice for an operator who tests the receiver, or empty.</summary>
    public string Hint { get; init; } = "";
}

/// <summary>Makes one attempt to deliver a message, within the receiver's time limit. Thread-safe.</summary>
internal sealed class AlertTransport(KeeperAlertClient keeper, TimeProvider time)
{
    private const int ErrorLengthMax = 400;

    /// <summary>The keeper enforces a program's time limit. This is how much longer the daemon waits for the keeper's answer.</summary>
    private static readonly TimeSpan KeeperMargin = TimeSpan.FromSeconds(5);

    /// <summary>Returns the result, whose error is one printable line.</summary>
    /// <param name="cancellationToken">Cancels the wait. The receiver may get the message nevertheless.</param>
    public async Task<DeliveryResult> SendAsync(AlertReceiver receiver, AlertMessage message, CancellationToken cancellationToken)
    {
        message = message.DiscloseTo(receiver);
        var isWebhook = receiver.Target is AlertTarget.Webhook;
        using var timer = new CancellationTokenSource(isWebhook ? receiver.Timeout : receiver.Timeout + KeeperMargin, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timer.Token);
        try
        {
            var result = await (receiver.Target switch
            {
                AlertTarget.Webhook hook => WebhookClient.PostAsync(hook, message, time, limit.Token),
                AlertTarget.Command command => RunAsync(command.Arguments, JsonFormat.Format(message)),
                AlertTarget.Mail mail =>
                    RunAsync([AlertTarget.Mail.SendmailPath, "-i", "--", .. mail.Recipients], MailFormat.Format(message, mail.Recipients)),
                _ => throw new UnreachableException($"receiver {receiver.Name} has an unknown target"),
            });
            return result.Error is { } error ? result with { Error = Printable.Escape(error.TrimEnd('.'), ErrorLengthMax) } : result;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new DeliveryResult(isWebhook
                ? $"the server did not respond within {Units.Format(receiver.Timeout)}"
                : "membership-keeper, which runs the program, does not respond");
        }
        catch (Exception failure) when (failure is not OperationCanceledException)
        {
            // No receiver may stop the daemon. The exception's message could quote a secret.
            return new DeliveryResult($"the delivery failed with an unexpected {failure.GetType().Name}");
        }

        async Task<DeliveryResult> RunAsync(IReadOnlyList<string> command, string input) => new(await keeper.RunAsync(
            new KeeperCommand.Alert(receiver.Name, command, receiver.User, input, (int)receiver.Timeout.TotalMilliseconds), limit.Token));
    }
}
