import { io } from "/socket.io/socket.io.esm.min.js";

const element = (id) => document.getElementById(id);
const create = (tag, properties) => Object.assign(document.createElement(tag), properties);
const socket = io({ transports: ["websocket"], reconnectionDelay: 100, reconnectionDelayMax: 1000 });
/** The messages on the page, in the stored order, each with its elements. */
let shown = [];
/** Is aborted at a logout, which cancels that person's unsent messages. */
let login = new AbortController();
/** Resolves when the last queued message has been stored or refused. */
let sending = Promise.resolve();

/** Asks until an instance answers, which may be another one than at first. Returns undefined if `signal` aborts. */
async function ask(event, request, signal) {
  while (!signal?.aborted) {
    if (socket.connected) {
      const answer = await socket
        .timeout(8000)
        .emitWithAck(event, request)
        .catch(() => ({}));
      if ("result" in answer) return answer.result;
    }
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

/** Inserts a message at its place. After a reconnect, new messages can arrive before those that the page has missed. */
function show({ id, name, text, time, previous }) {
  if (shown.some((message) => message.id === id)) return;
  const item = create("li");
  item.append(create("b", { textContent: `${name}: ` }), text);
  const gap = create("li", { className: "gap", textContent: "Some earlier messages are not shown." });
  const index = shown.findLastIndex((message) => message.time <= time) + 1;
  if (index === 0) element("messages").prepend(item);
  else shown[index - 1].item.after(item);
  shown.splice(index, 0, { id, time, previous, item, gap });
  markGap(shown[index - 1], shown[index]);
  if (index + 1 < shown.length) markGap(shown[index], shown[index + 1]);
  shown.at(-1).item.scrollIntoView({ block: "nearest" });
}

/** `previous` is the time of the message that was stored before this one. The page may lack that message. */
function markGap(above, { previous, item, gap }) {
  if ((above?.time ?? 0) < previous) item.before(gap);
  else gap.remove();
}

/** Sends one message at a time, so that a retry cannot change their order. The text stays in view until it is stored. */
function send(id, text) {
  const { signal } = login;
  const note = create("p", { textContent: `Sending "${text}"…` });
  element("unsent").append(note);
  sending = sending.then(async () => {
    const refusal = await ask("send", { id, text }, signal);
    if (!refusal) return note.remove();
    const again = create("button", { textContent: "Send again" });
    again.addEventListener("click", () => {
      note.remove();
      send(id, text);
    });
    note.replaceChildren(`"${text}" was not sent. ${refusal} `, again);
  });
}

/** Removes everything of the person who was logged in, because someone else may use this page next. */
function showLogin() {
  login.abort();
  login = new AbortController();
  socket.auth = {};
  socket.sendBuffer = [];
  if (element("unsent").hasChildNodes())
    element("problem").textContent = "Your last messages may not have been sent.";
  shown = [];
  for (const id of ["messages", "unsent"]) element(id).replaceChildren();
  element("send").reset();
  showView("login", "You are logged out.");
}

function showView(view, status) {
  for (const id of ["login", "chat"]) element(id).hidden = id !== view;
  element("status").textContent = status;
}

async function showOnline() {
  element("online").textContent = `Online: ${(await ask("online", null)).join(", ")}`;
  setTimeout(showOnline, 1000);
}

socket.on("message", show);
socket.on("connect", async () => {
  const { name, instance, messages } = await ask("history", null);
  socket.auth = { name };
  showView("chat", `You are ${name}, on instance ${instance}.`);
  messages.forEach(show);
});
socket.on("disconnect", () => {
  if (socket.active) element("status").textContent = "Reconnecting…";
  else showLogin();
});
socket.on("connect_error", () => {
  if (!socket.active) showLogin();
});
showOnline();

element("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  const response = await fetch("/login", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(Object.fromEntries(new FormData(event.target))),
  }).catch(() => undefined);
  event.target.elements.password.value = "";
  if (response?.ok) {
    event.target.reset();
    socket.disconnect().connect();
  }
  element("problem").textContent =
    response?.status < 500 ? await response.text() : "The chat is unavailable. Try again.";
});
element("logout").addEventListener("click", async () => {
  element("problem").textContent = "";
  const response = await fetch("/logout", { method: "POST" }).catch(() => undefined);
  if (response?.ok) {
    // The server also ends the connection, but cannot while the page is reconnecting.
    socket.disconnect();
    showLogin();
  } else element("problem").textContent = "You are still logged in. Try again.";
});
element("send").addEventListener("submit", (event) => {
  event.preventDefault();
  const id = crypto.getRandomValues(new Uint32Array(3)).join("-");
  send(id, new FormData(event.target).get("text"));
  event.target.reset();
});
