package settee.interop;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.dapr.durabletask.Task;
import io.dapr.workflows.*;
import io.dapr.workflows.client.*;
import io.dapr.workflows.runtime.WorkflowRuntimeBuilder;
import java.time.Duration;
import java.util.*;

/** Runs the workflows and the JSON-line requests of the scenarios with Dapr's Java SDK. */
public final class WorkflowPeer {
  private static final ObjectMapper JSON = new ObjectMapper();

  public static void main(String[] arguments) throws Exception {
    var builder = new WorkflowRuntimeBuilder();
    builder.registerActivity("increment", (WorkflowActivity) WorkflowPeer::increment);
    Map<String, WorkflowStub> workflows =
        Map.of("chain", WorkflowPeer::chain, "approval", WorkflowPeer::approval, "parent", WorkflowPeer::parent, "counter", WorkflowPeer::counter);
    workflows.forEach((name, stub) -> builder.registerWorkflow(name, (Workflow) () -> stub, null, null));
    builder.build().start(false);
    var client = new DaprWorkflowClient();
    System.out.println("{\"ready\":true}");
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      var request = JSON.readTree(lines.nextLine());
      var answer = JSON.createObjectNode().putPOJO("id", request.get("id"));
      try {
        answer.putPOJO("ok", Map.of("value", run(client, request)));
      } catch (Exception error) {
        answer.putPOJO("error", Map.of("type", "Error", "message", error.toString(), "chain", error.toString()));
      }
      System.out.println(JSON.writeValueAsString(answer));
    }
    Runtime.getRuntime().halt(0);
  }

  private static Object increment(WorkflowActivityContext context) {
    int number = context.getInput(Integer.class);
    if (number < 0) throw new IllegalArgumentException("négatif");
    return number + 1;
  }

  private static void chain(WorkflowContext context) {
    int number = context.callActivity("increment", context.getInput(Integer.class), Integer.class).await();
    List<Task<Integer>> tasks = new ArrayList<>();
    for (var i = 0; i < 3; i++) tasks.add(context.callActivity("increment", number + i, Integer.class));
    context.complete(context.allOf(tasks).await().stream().reduce(0, Integer::sum));
  }

  private static void approval(WorkflowContext context) {
    context.createTimer(Duration.ofSeconds(1)).await();
    context.complete(context.waitForExternalEvent("approved", Duration.ofHours(1), String.class).await());
  }

  private static void parent(WorkflowContext context) {
    context.complete(context.callChildWorkflow("approval", null, context.getInstanceId() + "-child", String.class).await());
  }

  private static void counter(WorkflowContext context) {
    int total = context.getInput(Integer.class);
    int number = context.waitForExternalEvent("add", Integer.class).await();
    if (number < 0) context.complete(total);
    else context.continueAsNew(total + number, true);
  }

  private static Object describe(WorkflowState state) {
    if (state == null || state.getName().isEmpty()) return Map.of("status", "ABSENT");
    var isFailed = state.getRuntimeStatus() == WorkflowRuntimeStatus.FAILED;
    var output = isFailed ? state.getFailureDetails().getErrorMessage() : state.getSerializedOutput();
    return Map.of("status", state.getRuntimeStatus().name(), "output", Objects.toString(output, ""));
  }

  private static Object run(DaprWorkflowClient client, JsonNode request) throws Exception {
    var id = request.path("instance").asText();
    var name = request.path("name").asText();
    var value = request.get("value");
    switch (request.get("op").asText()) {
      case "get":
        return describe(client.getWorkflowState(id, true));
      case "wait":
        return describe(client.waitForWorkflowCompletion(id, Duration.ofSeconds(50), true));
      case "start":
        return client.scheduleNewWorkflow(name, value, id);
      case "raise":
        client.raiseEvent(id, name, value);
        return "";
      case "suspend":
        client.suspendWorkflow(id, "");
        return "";
      case "resume":
        client.resumeWorkflow(id, "");
        return "";
      case "terminate":
        client.terminateWorkflow(id, value);
        return "";
      default:
        return client.purgeWorkflow(id);
    }
  }
}
