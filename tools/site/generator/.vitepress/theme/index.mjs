import DefaultTheme from "vitepress/theme";
import { h, onMounted, ref, useId } from "vue";
import "./style.css";

const MermaidDiagram = {
  props: ["source"],
  setup(props) {
    const id = useId();
    const svg = ref("");
    onMounted(async () => {
      const { default: mermaid } = await import("mermaid");
      svg.value = (await mermaid.render(id, decodeURIComponent(props.source))).svg;
    });
    return () => h("div", { class: "diagram", innerHTML: svg.value });
  },
};

export default {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => app.component("MermaidDiagram", MermaidDiagram),
};
