// Browsers start no worker from a disk, so there the search runs in a hidden frame.
// Material's offline plugin loads such a script from another host, unless one has this file's name.
if (location.protocol === "file:") {
  window.Worker = class extends EventTarget {
    constructor(url) {
      super();
      const frame = Object.assign(document.createElement("iframe"), {hidden: true});
      this.scope = document.body.appendChild(frame).contentWindow;
      this.scope.postMessage = data => this.dispatchEvent(new MessageEvent("message", {data}));
      this.loaded = new Promise(onload => {
        const page = this.scope.document;
        page.head.append(Object.assign(page.createElement("script"), {src: url, onload}));
      });
    }

    postMessage(data) {
      this.loaded.then(() => this.scope.dispatchEvent(new MessageEvent("message", {data})));
    }
  };
}
